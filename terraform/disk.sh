#!/bin/sh
# Mounts the local drives at every boot. They are empty after each stop of the instance, and are
# then striped and formatted. A drive with anything else on it is left alone.
#
#   strandline-disk PATTERN COUNT
set -eu
pattern=$1 count=$2 name=strandline

fail() {
    echo "$1" >&2
    exit 1
}

# udev gives a drive several names.
drives() {
    for link in $pattern; do
        case $link in *-part[0-9]*) ;; *) [ ! -b "$link" ] || readlink -f "$link" ;; esac
    done | sort -u
}

# Unlike blkid, wipefs tells an unreadable drive from an empty one. It only lists here.
content() { wipefs --no-act --noheadings --output LABEL,TYPE "$1"; }

seconds=0
until [ "$(drives | wc -l)" -ge "$count" ]; do
    [ $((seconds += 1)) -le 120 ] || fail "found $(drives | wc -l) of $count local drives"
    sleep 1
done

disk='' members='' empty=''
for drive in $(drives); do
    found=$(content "$drive")
    case $found in
    '') empty="$empty $drive" ;;
    "$name "*ext4) disk=$drive ;;
    "any:$name "*linux_raid_member) members="$members $drive" ;;
    *) echo "$drive is not used, because it holds: $found" ;;
    esac
done

if [ -z "$disk" ]; then
    # shellcheck disable=SC2086
    set -- ${members:-$empty}
    [ $# -gt 0 ] || fail "no local drive is empty"
    disk=/dev/md/$name
    if [ -n "$members" ]; then
        # udev usually assembles the array. Without one of its drives, this fails.
        udevadm settle
        [ -b $disk ] || mdadm --assemble $disk "$@"
    elif [ $# -gt 1 ]; then
        mdadm --create $disk --run --level=0 --chunk=256 --homehost=any --name=$name --raid-devices=$# "$@"
    else
        disk=$1
    fi
    # mdadm does not always wait until udev has named the array.
    [ -b "$disk" ] || udevadm settle
    found=$(content "$disk")
    [ -n "$found" ] || mkfs.ext4 -q -m 0 -L $name "$disk"
fi
mkdir -p /var/lib/strandline
mount -o noatime "$disk" /var/lib/strandline
