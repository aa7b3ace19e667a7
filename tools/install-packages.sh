#!/bin/bash
# Installs the Debian packages of the given sections of deploy/packages.txt; returns at once if none is missing.
#
# usage: tools/install-packages.sh SECTION...        (needs root only when something is missing)
set -euo pipefail
here=$(cd "$(dirname "$0")/.." && pwd)

# shellcheck disable=SC1091
release=$(. /etc/os-release && echo "${VERSION_ID:-}")

missing=()
for section in "$@"; do
    while read -r name; do
        # Debian's npm conflicts with a Node.js from another source.
        if [ "$name" = npm ] && command -v npm >/dev/null; then
            continue
        fi
        [ "$(dpkg-query -W -f '${Status}' "$name" 2>/dev/null)" = "install ok installed" ] || missing+=("$name")
    done < <(awk -v s="$section" -v r="$release" '$1 == s && (NF == 2 || $3 == r) { print $2 }' "$here/deploy/packages.txt")
done
[ ${#missing[@]} -gt 0 ] || exit 0

if [ "$(id -u)" != 0 ]; then
    echo "These Debian packages are missing: ${missing[*]}" >&2
    echo "Install them as root: apt-get install ${missing[*]}" >&2
    exit 1
fi

export DEBIAN_FRONTEND=noninteractive
# Keep the packages from starting their services. Atoll starts the ones that it needs.
policy=/usr/sbin/policy-rc.d
if [ ! -e $policy ]; then
    printf '#!/bin/sh\nexit 101\n' >$policy
    chmod 755 $policy
    trap 'rm -f $policy' EXIT
fi
options=(-o DPkg::Lock::Timeout=600 -o Acquire::Retries=3 -o Dpkg::Use-Pty=0 -q)
echo "Installing ${#missing[@]} Debian packages: ${missing[*]}"
apt-get "${options[@]}" update >/dev/null || echo "apt-get update failed; trying with the existing lists" >&2
# Naming the installed packages of all sections keeps apt from removing one of them to solve a conflict.
# shellcheck disable=SC2016
mapfile -t kept < <(awk '$1 !~ /^#/ && NF > 1 { print $2 }' "$here/deploy/packages.txt" |
    xargs dpkg-query -W -f '${db:Status-Status} ${Package}\n' 2>/dev/null | awk '$1 == "installed" { print $2 }')
options+=(-y --no-install-recommends --no-upgrade)
if ! apt-get "${options[@]}" install "${missing[@]}" "${kept[@]}" >/tmp/atoll-apt.$$ 2>&1; then
    tail -n 20 /tmp/atoll-apt.$$ >&2
    rm -f /tmp/atoll-apt.$$
    echo "Could not install the packages above. Check the network and 'apt-get update', then run this again." >&2
    exit 1
fi
rm -f /tmp/atoll-apt.$$
