# shellcheck shell=bash disable=SC2154,SC2034 # a part of tests/vagrant/run.sh
on s3 sed --in-place 's/^SELINUX=.*/SELINUX=enforcing/' /etc/selinux/config
# Vagrant moves its network settings in from /tmp, with a label that systemd-networkd may not read after a reboot.
on s3 restorecon -R /etc/systemd/network
on s3 setenforce 1

say "One command makes the machines a cluster, and another adds a load balancer"
client=${UPGRADE_FROM-} local_ctl cluster bootstrap --ssh-config "$run/ssh" --timeout 10m --load-balancer s1 "${hosts[@]}"
client=${UPGRADE_FROM-} local_ctl host add --ssh-config "$run/ssh" --timeout 10m --role load-balancer s3
local_ctl instance list
