#!/bin/sh
# Boots the folder $1 as a container. testbed.py runs this as the first process of new namespaces.
# The container has the /usr of the root $2, read-only, but none of its units, and cannot change the kernel or the clock.
set -eu
[ $$ = 1 ]
mount --bind "$1" "$1"
mount -o remount,bind,suid,exec "$1"
cd "$1"
mount --bind -o ro "$2/usr" usr
mount --bind local usr/local
for hidden in usr/lib/systemd/system usr/lib/systemd/system-*generators usr/lib/python3*/ensurepip; do
    if [ -d "$hidden" ]; then mount -t tmpfs -o ro none "$hidden"; fi
done
mount -t tmpfs -o mode=755 none run
mount -t tmpfs -o mode=755 none dev
cp -a /dev/null /dev/zero /dev/full /dev/random /dev/urandom /dev/tty dev
mkdir dev/pts dev/shm run/sshd
mount -t devpts -o newinstance,ptmxmode=666 none dev/pts
ln -s pts/ptmx dev/ptmx
mount -t proc none proc
mount --bind -o ro proc/sys proc/sys
cat /proc/sys/kernel/random/uuid > run/boot_id
mount --bind run/boot_id proc/sys/kernel/random/boot_id
mount -t sysfs -o ro none sys
mount -t cgroup2 none sys/fs/cgroup
pivot_root . mnt
umount -l /mnt
mount --make-rshared /
exec env -i container=roamcast setpriv --bounding-set=-sys_time,-sys_module,-sys_boot,-sys_rawio,-syslog \
    /lib/systemd/systemd --unit=multi-user.target
