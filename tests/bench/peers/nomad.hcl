# A template for nomad.py. This is not `nomad agent -dev`, which keeps raft in memory: every other system writes its state to disk.
data_dir  = "$home/nomad"
bind_addr = "$address"
log_level = "WARN"

disable_update_check        = true
disable_anonymous_signature = true

server {
  enabled          = true
  bootstrap_expect = 1
}

# Nomad's own service discovery is enough, and saves Consul's processes.
consul {
  auto_advertise   = false
  server_auto_join = false
  client_auto_join = false
}

client {
  enabled           = true
  servers           = ["$address"]
  network_interface = "eth0"

  # Some virtual machines report no CPU frequency.
  cpu_total_compute = 4000

  # No garbage collection runs during a measurement, even on a full disk.
  gc_max_allocs            = 1000
  gc_disk_usage_threshold  = 100
  gc_inode_usage_threshold = 100

  # Nomad does not look for other drivers, or for a cloud's metadata service.
  options = {
    "driver.allowlist"      = "docker"
    "fingerprint.allowlist" = "arch,cgroup,cpu,host,memory,network,nomad,signal,storage"
    "fingerprint.denylist"  = "env_aws,env_gce,env_azure,env_digitalocean,consul,vault"
  }
}

# By default, Nomad samples every task each second.
telemetry {
  collection_interval = "10s"
}

plugin "docker" {
  config {
    endpoint = "unix://$home/docker.sock"

    # Docker still stores the logs, and Nomad saves a process for each task.
    disable_log_collection = true

    # The image stays when its last task stops, as in the other systems.
    gc {
      image = false
    }
  }
}
