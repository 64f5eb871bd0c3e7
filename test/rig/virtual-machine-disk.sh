#!/usr/bin/env bash
# virtual-machine-disk.sh DIRECTORY NODE: builds `disk`, `kernel` and `initrd` of Debian 12 with systemd, sshd, sudo and that binary of Node.
# Docker and containerd are installed but disabled. Needs root and a mount namespace of its own.
set -euo pipefail
umask 022
directory=$1
root=$directory/root
mkdir "$root"
mount -t tmpfs -o mode=755 tmpfs "$root"
debootstrap --variant=minbase bookworm "$root"
install "$2" "$root/usr/local/bin/node"

mount -t proc proc "$root/proc"
printf '#!/bin/sh\nexit 101\n' | install /dev/stdin "$root/usr/sbin/policy-rc.d"
# apt reaches its mirror as this machine does.
cp /etc/resolv.conf /etc/hosts "$root/etc/"
cp -r /etc/apt/apt.conf.d/. "$root/etc/apt/apt.conf.d/"
DEBIAN_FRONTEND=noninteractive TMPDIR=/tmp chroot "$root" sh -ec '
  apt-get update
  apt-get install -y --no-install-recommends systemd-sysv dbus udev kmod zstd linux-image-cloud-amd64 openssh-server sudo iproute2 procps \
    libatomic1 curl docker.io docker-compose containerd containernetworking-plugins iptables conntrack apparmor
  apt-get clean
  useradd --create-home --no-user-group --shell /bin/bash operator
  echo "operator ALL=(ALL) NOPASSWD: ALL" > /etc/sudoers.d/operator
  systemctl enable systemd-networkd
  systemctl disable docker.service docker.socket containerd apt-daily.timer apt-daily-upgrade.timer e2scrub_reap.service
  rm -r /usr/sbin/policy-rc.d /etc/resolv.conf /etc/hostname /etc/apt/apt.conf.d/* /var/lib/dbus/machine-id
  : > /etc/machine-id
  echo "/dev/vda / ext4 defaults 0 1" > /etc/fstab'
umount "$root/proc"

cp "$root"/boot/vmlinuz-* "$directory/kernel"
cp "$root"/boot/initrd.img-* "$directory/initrd"
mke2fs -q -t ext4 -E lazy_itable_init=0 -d "$root" "$directory/disk" 16G
