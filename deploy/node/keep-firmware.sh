#!/bin/sh
# Copies the 2M UEFI firmware into a node's state folder, if the package ovmf has it. Debian 13 ships only the 4M
# firmware, which cannot read the variables on a 2M EFI disk.
#
# usage: keep-firmware.sh STATE-DIR
set -eu
umask 022 # QEMU reads the copy
from=/usr/share/OVMF
to=$1/firmware

[ -f $from/OVMF_CODE.fd ] && [ -f $from/OVMF_VARS.fd ] || exit 0
mkdir -p "$to"
for name in OVMF_CODE.fd OVMF_VARS.fd; do
    ! cmp -s $from/$name "$to/$name" || continue
    cp $from/$name "$to/$name.part"
    sync "$to/$name.part"
    mv "$to/$name.part" "$to/$name"
done
