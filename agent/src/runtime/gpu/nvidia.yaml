# The layout that `nvidia-ctk cdi generate` writes, with host devices that every machine has.
---
cdiVersion: 0.7.0
kind: nvidia.com/gpu
devices:
    - name: "0"
      containerEdits:
        deviceNodes:
            - path: /dev/nvidia0
              hostPath: /dev/zero
              fileMode: 438
              permissions: rw
        additionalGids:
            - 44
    - name: "1"
      containerEdits:
        deviceNodes:
            - path: /dev/nvidia1
              hostPath: /dev/full
              fileMode: 438
              permissions: rw
        additionalGids:
            - 44
    - name: GPU-aaaa
      containerEdits:
        deviceNodes:
            - path: /dev/nvidia0
              hostPath: /dev/zero
              fileMode: 438
              permissions: rw
        additionalGids:
            - 44
    - name: GPU-bbbb
      containerEdits:
        deviceNodes:
            - path: /dev/nvidia1
              hostPath: /dev/full
              fileMode: 438
              permissions: rw
        additionalGids:
            - 44
    - name: all
      containerEdits:
        deviceNodes:
            - path: /dev/nvidia0
              hostPath: /dev/zero
              fileMode: 438
              permissions: rw
            - path: /dev/nvidia1
              hostPath: /dev/full
              fileMode: 438
              permissions: rw
        additionalGids:
            - 44
containerEdits:
    env:
        - NVIDIA_VISIBLE_DEVICES=void
    deviceNodes:
        - path: /dev/nvidiactl
          hostPath: /dev/null
    hooks:
        - hookName: createContainer
          path: /usr/bin/nvidia-cdi-hook
          args:
            - nvidia-cdi-hook
            - update-ldcache
          env:
            - NVIDIA_CTK_DEBUG=false
    mounts:
        - hostPath: /usr/bin/nvidia-smi
          containerPath: /usr/bin/nvidia-smi
          options:
            - ro
            - nosuid
            - nodev
            - rbind
            - rprivate
