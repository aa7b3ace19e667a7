#!/bin/sh
# Makes Atoll's folder the default of liblxc, so that lxc-attach, lxc-info and lxc-ls find its containers.
# liblxc has only one default. A host that has chosen one, or has containers of its own, keeps it.
#
# usage: lxc-path.sh add FOLDER | remove
set -e
root=${DPKG_ROOT:-}
file=$root/etc/lxc/lxc.conf
mark='# Atoll added the next line, and removes it with this one.'

has_own_containers() {
    set -- "$root"/var/lib/lxc/*/config
    [ -e "$1" ]
}

if [ "$1" = remove ]; then
    if grep -qsxF "$mark" "$file"; then
        sed -i "/^$mark\$/,+1d" "$file"
        [ -s "$file" ] || rm "$file"
    fi
elif grep -qsxF "lxc.lxcpath = $2" "$file"; then
    exit 0
elif grep -qs '^[[:space:]]*lxc\.lxcpath' "$file" || has_own_containers; then
    echo "atoll: the default folder of LXC stays; give lxc-attach the option -P $2 for Atoll's containers" >&2
else
    umask 022
    mkdir -p "${file%/*}"
    [ ! -s "$file" ] || [ -z "$(tail -c 1 "$file")" ] || echo >>"$file"
    printf '%s\nlxc.lxcpath = %s\n' "$mark" "$2" >>"$file"
fi
