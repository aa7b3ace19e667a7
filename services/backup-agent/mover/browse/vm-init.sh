#!/bin/busybox sh
# shellcheck shell=dash
# The only program of the restore VM. It mounts every file system below /backup, and answers requests on its port.
# A request is a line: VERB MARK BASE64_PATH. The answer is the output, the mark and one digit:
# 0 done, 1 failed, 2 no such path, 3 the disk has no readable file system.
/bin/busybox --install -s /bin
export PATH=/bin
mkdir -p /proc /sys /dev /backup /run /etc/lvm /lib/modules /sbin
mount -t proc proc /proc
mount -t sysfs sysfs /sys
mount -t devtmpfs dev /dev
ln -s /modules "/lib/modules/$(uname -r)"
for module in virtio_pci virtio_console crc32c_generic crc64_rocksoft_generic sd_mod virtio_scsi \
    nls_cp437 nls_ascii nls_utf8 nls_iso8859-1; do
    modprobe -q "$module" 2>/dev/null
done

has_magic()
{
    [ "$(dd if="$1" bs=1 skip="$2" count="${#3}" 2>/dev/null | tr '\0' .)" = "$3" ]
}

mount_as()
{
    modprobe -q "$1"
    mount -t "$1" -o "$2" "$3" "$4"
}

# usage: mount_device DEVICE FOLDER. The magic numbers avoid loading drivers that are not needed.
mount_device()
{
    mkdir -p "$2"
    if has_magic "$1" 0 XFSB; then
        mount_as xfs ro,nouuid "$1" "$2" || mount_as xfs ro,nouuid,norecovery "$1" "$2"
    elif has_magic "$1" 65600 _BHRfS_M; then
        modprobe -q xxhash_generic
        mount_as btrfs ro,subvolid=5 "$1" "$2"
    elif has_magic "$1" 3 NTFS; then
        mount_as ntfs3 ro,force "$1" "$2" || { modprobe -q fuse; ntfs-3g -o ro "$1" "$2"; }
    elif has_magic "$1" 3 EXFAT; then
        mount_as exfat ro "$1" "$2"
    elif has_magic "$1" 54 FAT || has_magic "$1" 82 FAT32; then
        mount_as vfat ro,utf8 "$1" "$2"
    else
        mount_as ext4 ro "$1" "$2"
    fi || rmdir -p "$2"
} >/dev/null 2>&1

# Prints the kernel's name of the disk with this SCSI id.
find_disk()
{
    local tries=0
    until [ -b "/dev/$(ls /sys/bus/scsi/devices/*":0:$1:0/block" 2>/dev/null)" ] || [ $tries -ge 1200 ]; do
        tries=$((tries + 1))
        usleep 100000
    done
    ls /sys/bus/scsi/devices/*":0:$1:0/block"
}

# A volume group appears below each disk that holds a part of it.
mount_volumes()
{
    local group volume
    for group in $(lvm pvs --noheadings -o vg_name "/dev/$1" "/dev/$1"[0-9]* | sort -u); do
        lvm vgchange -ay --noudevsync "$group"
        for volume in "/dev/$group"/*; do
            mount_device "$volume" "$2/lvm/$group/${volume##*/}"
        done
    done
} >/dev/null 2>&1

while read -r number name; do
    disk=$(find_disk "$number")
    : <"/dev/$disk" # opening waits for the partition table
    echo "$disk $name" >>/found
done </disks
if [ -x /bin/lvm ]; then
    echo 'activation { udev_rules = 0 udev_sync = 0 monitoring = 0 } devices { obtain_device_list_from_udev = 0 }' \
        >/etc/lvm/lvm.conf
    modprobe -q dm-mod
fi
while read -r disk name; do
    for device in "/dev/$disk"[0-9]*; do
        if [ -b "$device" ]; then
            mount_device "$device" "/backup/$name/part/${device#"/dev/$disk"}"
        else
            mount_device "/dev/$disk" "/backup/$name/raw"
        fi
    done
    [ ! -x /bin/lvm ] || mount_volumes "$disk" "/backup/$name"
done </found

answer()
{
    [ -d "/backup/${2%%/*}" ] || return 3
    if [ "$1" = list ]; then
        [ ! -L "/backup/$2" ] && cd "/backup/$2" || return 2
        find . -mindepth 1 -maxdepth 1 -exec stat -c '%f %s %Y %n/' {} + || return 1
    else
        [ -e "/backup/$2" ] || [ -L "/backup/$2" ] || return 2
        tar -c -f - -C /backup "./$2" || return 1
    fi
}

until [ -c "$(echo /dev/vport*)" ]; do
    usleep 100000
done
exec <>"$(echo /dev/vport*)" >&0 2>/dev/null
while read -r verb mark encoded; do
    path=$(echo "$encoded" | base64 -d && echo .) # the dot keeps a final newline
    (answer "$verb" "${path%.}")
    printf '%s%d' "$mark" $?
done
