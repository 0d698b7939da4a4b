package tests

import "testing"

// sealSetup makes ns1 a fleet of one, whose key the author also has.
const sealSetup = `cd ~/author; printf '*.key\n*.secret\n' > .gitignore
(umask 077; geodns fleet keygen > fleet.key; cp fleet.key ~/ns1/); geodns fleet public > ~/deploy 2> /dev/null
printf 'site: fra\nfleet: {listen: "127.0.0.1:5353", key-file: fleet.key}\n' >> geodns.yaml
new() { head -c 32 /dev/urandom | base64; }
signed() { dig @127.0.0.1 -p $port -y hmac-sha256:a.:$1 www.example.org | grep -o 'status: [A-Z]*'; }
check() { geodns check -q --config geodns.yaml "$@"; }
mkdir ~/other; (cd ~/other; geodns fleet keygen > fleet.key; geodns fleet public; new > a; geodns seal a) &> /dev/null`

func newSealTerminal(t *testing.T) pullTerminal {
	term := newPullTerminal(t)
	term.expect(freePorts(t).Replace(sealSetup), "")
	return term
}

func TestSealedSecretTravelsWithGit(t *testing.T) {
	term := newSealTerminal(t)
	term.expect(`secret=$(new | tee a.secret); geodns seal a.secret; rm a.secret`, "wrote a.secret.age; commit it, and name it in geodns.yaml")
	term.accepts(`cd ~/ns1; push 'echo "keys: [{name: a., algorithm: hmac-sha256, secret-file: a.secret.age}]" >> geodns.yaml'`)
	term.serve()
	term.expect("signed $secret", "status: NOERROR")
	term.accepts(`secret=$(new); push 'echo $secret > a.secret; geodns seal a.secret; rm a.secret'`)
	term.expect("signed $secret", "status: NOERROR")
	term.expect(`geodns backup --config $config ~/backup.tar && tar tf ~/backup.tar | grep -q a.secret.age`, "...")
	term.expect(`! grep -rlF $secret ~ $TMPDIR`, "")
	term.rejects(`push 'cp ~/other/a.age a.secret.age'`, "a.secret.age is sealed for another fleet")
	term.rejects(`push 'git checkout -q HEAD~ a.secret.age; cp ~/other/a.age url.age
		echo "notifications: {receivers: [{name: chat, url-file: url.age}]}" >> geodns.yaml'`, "url.age is sealed for another fleet")
	term.accepts(`push 'git checkout -q HEAD~2 geodns.yaml; rm url.age'`)

	// This follows "Replace the fleet's key" in docs/fleet.md, without the plain file.
	term.expect(`old=$(cat fleet.key) fresh=$(geodns fleet keygen)
		step() { printf '%s\n' "$@" > ~/author/fleet.key; cp ~/author/fleet.key .; push 'geodns fleet public >> ~/deploy'; }`, "")
	term.expect(`step $old $fresh && pull`, "sealed a.secret.age again; commit it\n"+
		"The old key still opens these files in git's history. If it was stolen, replace their secrets after you have removed that key:\n"+
		"a.secret.age\n...")
	term.expect(`(cd ~/author; printf '%s\n' $fresh $old > fleet.key; geodns fleet public &> /dev/null; git status --short)`, "M fleet.recipients")
	term.expect(`step $fresh && pull`, "sealed a.secret.age again; commit it\n"+
		"A key was removed. Revoke its deploy key: any geodns-deploy key of the repository but the one above.\na.secret.age\n...")
	term.expect("signed $secret", "status: NOERROR")
	term.expect(`wc -l < ~/deploy; sort -u ~/deploy | grep -c '^ssh-ed25519 .* geodns-deploy$'`, "4\n2")
	term.refuses(`echo $old > fleet.key; check`, "for a key that has been replaced; compare fleet.key")

	// A colleague's clone still has the old key.
	term.refuses(`cd ~/author; echo $old > fleet.key; geodns fleet public`, "copy the current key from a server")
	term.expect(`git status --short`, "")
}

// These files are read again after the configuration has been loaded.
func TestSealedKeysOfOthers(t *testing.T) {
	term := newSealTerminal(t)
	term.expect(`openssl req -x509 -newkey ed25519 -nodes -subj /CN=ns1 -keyout tls.key -out cert.pem 2> /dev/null
		echo 'licence' > geo.key; geodns seal tls.key geo.key; rm tls.key geo.key`, "...")
	term.expect(`sed -i '/^site:/d; /^fleet:/d; s/^geo: {/&update: {maxmind: GeoLite2-City, account: 1, key-file: geo.key.age}, /' geodns.yaml
		sed -i 's/^store:.*/store: db/' geodns.yaml
		echo 'tls: {listen: ["127.0.0.1:853"], certificate: cert.pem, key: tls.key.age}' >> geodns.yaml
		echo 'fleet: {key-file: fleet.key, servers: [{name: ns1, address: 127.0.0.1, site: fra}],
		  etcd: {servers: ["https://127.0.0.1:1"], cert-file: cert.pem, key-file: tls.key.age}}' | tr -d '\n\t' >> geodns.yaml`, "")
	term.expect(`check --no-secrets > ~/said 2>&1 && ! grep -E '\.age|cert.pem' ~/said || cat ~/said`, "")
	term.expect(`mv fleet.key ~; check --no-secrets`, "...")
	term.expect(`cp ~/other/a.age tls.key.age; cp ~/other/a.age geo.key.age`, "")
	term.expect(`check --no-secrets 2>&1 | grep -c 'tls.key: .* another fleet'`, "1")
	term.expect(`mv ~/fleet.key .; check --no-secrets 2>&1 | grep -c 'another fleet'`, "3")
}

func TestSealRefusesAndWarns(t *testing.T) {
	term := newSealTerminal(t)
	term.refuses("geodns seal fleet.key", "holds the fleet's key")
	term.refuses("cp fleet.key copy.secret; geodns seal copy.secret", "holds the fleet's key")
	term.refuses("cp ~/other/a.age .; geodns seal a.age", "is sealed already")
	term.refuses("touch empty; geodns seal empty", "is empty")
	term.refuses("new > ~/outside; geodns seal ~/outside", "found no fleet.recipients")
	term.refuses("geodns fleet public", "a.age is sealed for a key that is not in fleet.key")
	term.expect("mkdir below; new > below/token; geodns seal below/token",
		"warning: git does not ignore the plain file below/token; delete it, or add it to .gitignore\n...")
	term.expect("echo below >> .gitignore; geodns seal below/token 2>&1 | grep -c 'git ignores below/token.age'", "1")
	term.refuses("echo '<<<<<<<' >> fleet.recipients; geodns seal below/token", "fleet.recipients:3: expected a public key")
}
