# shellcheck shell=bash disable=SC2154,SC2034 # a part of tests/vagrant/run.sh
say "The installation drill passes"
install -D /bin/busybox "$run/busybox/bin/busybox"
chroot "$run/busybox" /bin/busybox --install -s /bin
"$repository/tests/images/save.sh" "$run/busybox" "$run/busybox.tar" busybox:1 '{"Env": ["PATH=/bin"]}'
for host in "${hosts[@]}"; do on "$host" ctl image import - <"$run/busybox.tar"; done
local_ctl drill installation --image busybox:1 --limit 10m
