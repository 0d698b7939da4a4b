# Turns a shell with its own mounts, network, host name and processes into a machine on which the package was just installed.
# It also runs the git server, and leaves the shell in the author's clone. $1 is the top of the source tree.
unset ${!GIT_@} SSH_AUTH_SOCK
umask 022
home=$PWD source=$1
ip link set lo up
hostname ns1
mount -t tmpfs -o mode=755 tmpfs /run
for dir in /etc /usr/share /var/lib; do
	mkdir -p /run/upper$dir /run/work$dir
	mount -t overlay -o lowerdir=$dir,upperdir=/run/upper$dir,workdir=/run/work$dir overlay $dir
done
mkdir -p /run/{bin,sshd,root/.ssh,git,units,tmp} /usr/share/geodns
touch /run/bin/geodns
mount --bind bin/geodns /run/bin/geodns
export HOME=/run/root TMPDIR=/run/tmp PATH=/run/bin:$PATH:/usr/sbin GIT_CONFIG_NOSYSTEM=1 LC_ALL=C
install -m 644 geo.mmdb /run
cat > /etc/passwd <<END
root:x:0:0::/run/root:/bin/sh
sshd:x:901:901::/run/sshd:/bin/false
geodns:x:902:902::/:/bin/false
git:*:903:903::/run/git:$(command -v git-shell)
END
printf '%s\n' root:x:0: geodns:x:902: git:x:903: > /etc/group
: > /etc/ssh/ssh_config

# The stand-in for systemctl runs the real server as the service's user. /run/on-start can disturb the next start.
cat > /run/bin/systemctl <<'END'
#!/bin/bash
unit=/run/units/${!#}
[[ $1 = is-* ]] || echo "$*" >> /run/systemctl.log
case $1:${!#} in
is-active:*) test -e $unit.active ;;
is-enabled:*) test -e $unit.enabled ;;
enable:*) touch $unit.enabled ;;
disable:*) rm -f $unit.enabled ;;
start:geodns.service)
	install -d -m 750 -o geodns -g geodns /var/lib/geodns /run/geodns
	setpriv --reuid geodns --regid geodns --clear-groups --inh-caps +net_bind_service --ambient-caps +net_bind_service \
		geodns serve >> /run/log 2>&1 &
	echo $! > $unit.active
	until geodns status -o json 2>&1 | grep -q '"pid"'; do kill -0 $! || exit 1; sleep 0.05; done
	if mv /run/on-start /run/hook 2> /dev/null; then . /run/hook; fi ;;
stop:geodns.service)
	pid=$(cat $unit.active 2> /dev/null) || exit 0
	kill $pid
	while grep -qs '^State:.[^Z]' /proc/$pid/status; do sleep 0.05; done
	rm $unit.active ;;
start:*) touch $unit.active ;;
stop:*) rm -f $unit.active ;;
*) exit 1 ;;
esac
END
chmod +x /run/bin/systemctl

rm -rf /etc/geodns /var/lib/geodns
install -d -m 2755 -g geodns /etc/geodns/zones
{ cat $source/packaging/geodns.yaml; echo 'geo: {database: /run/geo.mmdb}'; } | tee /usr/share/geodns/geodns.yaml > /etc/geodns/geodns.yaml
systemctl enable geodns.service
systemctl start geodns.service

ssh-keygen -q -N '' -t ed25519 -f /run/host-ed25519
ssh-keygen -q -N '' -t ecdsa -f /run/host-ecdsa
cat > /run/sshd_config <<END
ListenAddress 127.0.0.1:22
ListenAddress 127.0.0.1:2222
HostKey /run/host-ed25519
HostKey /run/host-ecdsa
AuthorizedKeysFile /run/authorized_keys
KexAlgorithms curve25519-sha256
PasswordAuthentication no
END
# Newer versions block an address after a few failed logins.
sshd=$(command -v sshd)
if $sshd -t -f /run/sshd_config -o PerSourcePenalties=no 2> /dev/null; then echo 'PerSourcePenalties no' >> /run/sshd_config; fi
touch /run/authorized_keys
$sshd -f /run/sshd_config -E /run/sshd.log
until [ -s /run/sshd.pid ]; do sleep 0.05; done

git config --global user.name author
git config --global user.email author@example.org
git config --global safe.directory '*'
git init -q --bare -b master /run/git/dns.git
chown -R git /run/git
git init -q -b main $home/author
cd $home/author
mkdir zones
printf '$TTL 60\n@ SOA ns hostmaster 1 3600 600 604800 60\n@ NS ns\nns A 192.0.2.53\nwww A 192.0.2.1\n' > zones/example.org.zone
cat > geodns.yaml <<END
geo: {database: /run/geo.mmdb}
fleet:
  key-file: fleet.key
  servers:
    - {name: ns1, address: 127.0.0.11, site: fra}
END

url=git@127.0.0.1:dns.git
readonly="command=\"git-upload-pack 'dns.git'\",restrict"
push() { git add -A && git commit -qm change && git push -q /run/git/dns.git main && chown -R git /run/git; }
join() { geodns join "$@" < $home/fleet.key; }
fingerprint() { ssh-keygen -lf /run/host-$1.pub | cut -d' ' -f2; }
# state prints what a failure or a second run must not change.
state() {
	(cd /etc/geodns; find . -printf '%p %m %u %g\n' | sort; find . -type f | sort | xargs cksum) | grep -v pull.lock
	ls -I geodns.db.sent -I geodns.db.history /run/units /var/lib/geodns /run/tmp /run/root/.ssh # a running server adds those
}
