#!/bin/bash
# The first process of a node. Sets up private mounts (if isolated, also network and cgroups), then runs the supervisor.
#
# usage: inside.sh NODE-ENV-FILE        (written by node.py: shell variables)
set -euo pipefail
# shellcheck disable=SC1090 # written by node.py
. "$1"

mount --make-rslave /
ulimit -c 0

# Gives the node a cgroup in every hierarchy and mounts it as the root, so that clean-up removes only one folder.
own_cgroup()
{
    local hierarchy controller own
    for hierarchy in /sys/fs/cgroup/*/ /sys/fs/cgroup/; do
        [ -e "$hierarchy/cgroup.procs" ] || continue
        own=$hierarchy/$NODE_CGROUP
        mkdir -p "$own"
        controller=$(basename "$hierarchy")
        if [ "$controller" = cpuset ]; then
            cat "$hierarchy/cpuset.cpus" >"$own/cpuset.cpus"
            cat "$hierarchy/cpuset.mems" >"$own/cpuset.mems"
            echo 1 >"$own/cgroup.clone_children"
        fi
        echo 0 >"$own/cgroup.procs"
        mount --bind "$own" "$hierarchy"
    done
}

# Mounts a folder of the machine at the third path. Changes go to the second folder.
mount_layer()
{
    rm -rf "$2/work"
    mkdir -p "$2/upper" "$2/work" "$3"
    chmod --reference="$1" "$2/upper"
    # Without "volatile", the end of the node would wait for all unwritten data of the machine.
    mount -t overlay -o "lowerdir=$1,upperdir=$2/upper,workdir=$2/work,index=off,volatile" overlay "$3"
}

# Lays a private layer over a folder of the machine. The folders in NODE_SHARED stay those of the machine.
own_folder()
{
    local layer=$NODE_STATE/layers$1 view=$NODE_PRIVATE/layers$1 shared
    if ! mount_layer "$1" "$layer" "$view"; then # some file systems cannot hold a layer
        mount -t tmpfs -o mode=0755 tmpfs "$layer"
        mount_layer "$1" "$layer" "$view"
    fi
    while read -r shared; do
        [[ $shared != "$1"/* ]] || [ ! -d "$shared" ] || mount --rbind "$shared" "$view${shared#"$1"}"
    done <<<"$NODE_SHARED"
    mount --no-mtab --move "$view" "$1"
}

if [ "$NODE_ISOLATED" = 1 ]; then
    name_servers=$(cat /etc/resolv.conf 2>/dev/null || true)
    for folder in /etc /root /usr /var; do
        own_folder $folder
    done
    if [ ! -e "$NODE_STATE/layers/etc/upper/resolv.conf" ]; then
        rm -f /etc/resolv.conf # it can be a link into the machine's /run
        echo "$name_servers" >/etc/resolv.conf
    fi
    hostname "$NODE_NAME"
    echo "$NODE_NAME" >"$NODE_PRIVATE/hostname"
    printf '127.0.0.1 localhost\n::1 localhost\n%s %s\n' "$NODE_ADDRESS" "$NODE_NAME" >"$NODE_PRIVATE/hosts"
    mount --bind "$NODE_PRIVATE/hostname" /etc/hostname
    mount --bind "$NODE_PRIVATE/hosts" /etc/hosts
    # lxc-attach and the like find the containers of this node.
    mkdir -p /etc/lxc
    cp -aT /etc/lxc "$NODE_PRIVATE/lxc"
    rm -f "$NODE_PRIVATE/lxc/lxc.conf"
    echo "lxc.lxcpath = ${NODE_PRIVATE%/*}/lxc" >"$NODE_PRIVATE/lxc/lxc.conf"
    mount --bind "$NODE_PRIVATE/lxc" /etc/lxc
    mount -t tmpfs -o mode=1777 tmpfs /dev/shm
    [ ! -f /usr/sbin/sendmail ] || mount --bind /dev/null /usr/sbin/sendmail # notifications stay inside the node
    mkdir -p "$NODE_STATE/srv"
    mount --bind "$NODE_STATE/srv" /srv # the same storage path is a different folder on each node
    # Each node has its own Ceph daemons.
    for folder in etc/ceph var/lib/ceph var/log/ceph run/ceph; do
        [ -d /etc/ceph ] || break
        mkdir -p "/$folder" "$NODE_STATE/ceph/$folder"
        chown --reference="/$folder" "$NODE_STATE/ceph/$folder"
        mount --bind "$NODE_STATE/ceph/$folder" "/$folder"
    done
    # Each node has its own FRR, which starts with the package's list of daemons and no configuration.
    if [ -d /etc/frr ]; then
        mkdir -p "$NODE_STATE/frr" /run/frr /var/tmp/frr
        cp -an /etc/frr/daemons /etc/frr/vtysh.conf "$NODE_STATE/frr/"
        chown --reference=/etc/frr "$NODE_STATE/frr"
        mount --bind "$NODE_STATE/frr" /etc/frr
        for folder in /run/frr /var/tmp/frr; do
            mount -t tmpfs -o "mode=0755,uid=$(id -u frr),gid=$(id -g frr)" tmpfs $folder
        done
    fi
    # The network managers of the machine know nothing about this node's interfaces.
    for folder in /run/network /var/tmp/network /run/systemd/netif /run/NetworkManager; do
        [ ! -d $folder ] || mount -t tmpfs -o mode=0755 tmpfs $folder
    done
    ip link set lo up
    # Wait for the parent to move one end of a veth pair into this namespace.
    for _ in $(seq 200); do
        ip link show eth0 >/dev/null 2>&1 && break
        sleep 0.02
    done
    if ip link show eth0 >/dev/null 2>&1; then
        ip addr add "$NODE_ADDRESS/30" dev eth0
        ip link set eth0 up
        ip route add default via "$NODE_PEER"
    fi
    # Mount the sysfs of this network namespace, and keep the cgroup mounts.
    mkdir -p "$NODE_PRIVATE/cgroup"
    mount --rbind /sys/fs/cgroup "$NODE_PRIVATE/cgroup"
    mount -t sysfs sysfs /sys
    mount --rbind "$NODE_PRIVATE/cgroup" /sys/fs/cgroup
    # KSM has no namespace, so the node must not start it. Unprivileged containers can mount sysfs only while
    # a mount of it without covered parts exists.
    if [ -d /sys/kernel/mm/ksm ]; then
        mount --mkdir -t sysfs sysfs "$NODE_PRIVATE/sys"
        mount --bind -o ro /sys/kernel/mm/ksm /sys/kernel/mm/ksm
    fi
    own_cgroup
fi

# Unprivileged containers need an id range for root. libvirt's folders are compiled in.
printf 'root:100000:65536\n' >"$NODE_PRIVATE/subid"
for file in /etc/subuid /etc/subgid; do
    [ -e $file ] || : >$file
    mount --bind "$NODE_PRIVATE/subid" $file
done
if [ "$NODE_LIBVIRT" = own ]; then
    for folder in etc/libvirt run/libvirt var/lib/libvirt var/log/libvirt var/cache/libvirt; do
        mkdir -p "/$folder" "$NODE_PRIVATE/libvirt/$folder"
        mount --bind "$NODE_PRIVATE/libvirt/$folder" "/$folder"
    done
    # Give /dev/kvm the permissions that udev would set. libvirt compares the access of QEMU's user with the
    # capabilities that QEMU reported. If they differ, it probes QEMU repeatedly, for 20 s at each start.
    if [ -c /dev/kvm ]; then
        mkdir -p "$NODE_PRIVATE/dev"
        mount -t tmpfs -o mode=0755,size=64k none "$NODE_PRIVATE/dev"
        cp -a /dev/kvm "$NODE_PRIVATE/dev/kvm"
        chgrp kvm "$NODE_PRIVATE/dev/kvm"
        chmod 0660 "$NODE_PRIVATE/dev/kvm"
        mount --bind "$NODE_PRIVATE/dev/kvm" /dev/kvm
    fi
fi
# tini reaps orphaned processes: QEMU, container monitors, dnsmasq.
supervisor=(tini -s -- runsvdir -P "$NODE_SERVICES")
if [ "$NODE_ISOLATED" = 1 ]; then
    exec unshare --cgroup "${supervisor[@]}"
fi
exec "${supervisor[@]}"
