package commands

import (
	"testing"

	"geodns/tests/harness/terminal"
)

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
	term.Expect(terminal.FreePorts(t).Replace(sealSetup), "")
	return term
}

func TestSealedSecretTravelsWithGit(t *testing.T) {
	term := newSealTerminal(t)
	term.Expect(`secret=$(new | tee a.secret); geodns seal a.secret; rm a.secret`, "wrote a.secret.age; commit it, and name it in geodns.yaml")
	term.accepts(`cd ~/ns1; push 'echo "keys: [{name: a., algorithm: hmac-sha256, secret-file: a.secret.age}]" >> geodns.yaml'`)
	term.serve()
	term.Expect("signed $secret", "status: NOERROR")
	term.accepts(`secret=$(new); push 'echo $secret > a.secret; geodns seal a.secret; rm a.secret'`)
	term.Expect("signed $secret", "status: NOERROR")
	term.Expect(`geodns backup --config $config ~/backup.tar && tar tf ~/backup.tar | grep -q a.secret.age`, "...")
	term.Expect(`! grep -rlF $secret ~ $TMPDIR`, "")
	term.rejects(`push 'cp ~/other/a.age a.secret.age'`, "a.secret.age is sealed for another fleet")
	term.rejects(`push 'git checkout -q HEAD~ a.secret.age; cp ~/other/a.age url.age
		echo "notifications: {receivers: [{name: chat, url-file: url.age}]}" >> geodns.yaml'`, "url.age is sealed for another fleet")
	term.accepts(`push 'git checkout -q HEAD~2 geodns.yaml; rm url.age'`)

	// A rotation by hand, without the plain file.
	term.Expect(`old=$(cat fleet.key) fresh=$(geodns fleet keygen)
		step() { printf '%s\n' "$@" > ~/author/fleet.key; cp ~/author/fleet.key .; push 'geodns fleet public >> ~/deploy'; }`, "")
	term.Expect(`step $old $fresh && pull`, "sealed a.secret.age again; commit it\n"+
		"The old key still opens these files in git's history. If it was stolen, replace their secrets after you have removed that key:\n"+
		"a.secret.age\n...")
	term.Expect(`(cd ~/author; printf '%s\n' $fresh $old > fleet.key; geodns fleet public &> /dev/null; git status --short)`, "M fleet.recipients")
	term.Expect(`step $fresh && pull`, "sealed a.secret.age again; commit it\n"+
		"A key was removed. Revoke its deploy key: any geodns-deploy key of the repository but the one above.\na.secret.age\n...")
	term.Expect("signed $secret", "status: NOERROR")
	term.Expect(`wc -l < ~/deploy; sort -u ~/deploy | grep -c '^ssh-ed25519 .* geodns-deploy$'`, "4\n2")
	term.Refuses(`echo $old > fleet.key; check`, "for a key that has been replaced; compare fleet.key")

	// A colleague's clone still has the old key.
	term.Refuses(`cd ~/author; echo $old > fleet.key; geodns fleet public`, "copy the current key from a server")
	term.Expect(`git status --short`, "")
}

// These files are read again after the configuration has been loaded.
func TestSealedKeysOfOthers(t *testing.T) {
	term := newSealTerminal(t)
	term.Expect(`openssl req -x509 -newkey ed25519 -nodes -subj /CN=ns1 -keyout tls.key -out cert.pem 2> /dev/null
		echo 'licence' > geo.key; geodns seal tls.key geo.key; rm tls.key geo.key`, "...")
	term.Expect(`sed -i '/^site:/d; /^fleet:/d; s/^geo: {/&update: {maxmind: GeoLite2-City, account: 1, key-file: geo.key.age}, /' geodns.yaml
		sed -i 's/^store:.*/store: db/' geodns.yaml
		echo 'tls: {listen: ["127.0.0.1:853"], certificate: cert.pem, key: tls.key.age}' >> geodns.yaml
		echo 'fleet: {key-file: fleet.key, servers: [{name: ns1, address: 127.0.0.1, site: fra}],
		  etcd: {servers: ["https://127.0.0.1:1"], cert-file: cert.pem, key-file: tls.key.age}}' | tr -d '\n\t' >> geodns.yaml`, "")
	term.Expect(`check --no-secrets > ~/said 2>&1 && ! grep -E '\.age|cert.pem' ~/said || cat ~/said`, "")
	term.Expect(`mv fleet.key ~; check --no-secrets`, "...")
	term.Expect(`cp ~/other/a.age tls.key.age; cp ~/other/a.age geo.key.age`, "")
	term.Expect(`check --no-secrets 2>&1 | grep -c 'tls.key: .* another fleet'`, "1")
	term.Expect(`mv ~/fleet.key .; check --no-secrets 2>&1 | grep -c 'another fleet'`, "3")
}

func TestSealRefusesAndWarns(t *testing.T) {
	term := newSealTerminal(t)
	term.Refuses("geodns seal fleet.key", "holds the fleet's key")
	term.Refuses("cp fleet.key copy.secret; geodns seal copy.secret", "holds the fleet's key")
	term.Refuses("cp ~/other/a.age .; geodns seal a.age", "is sealed already")
	term.Refuses("touch empty; geodns seal empty", "is empty")
	term.Refuses("new > ~/outside; geodns seal ~/outside", "found no fleet.recipients")
	term.Refuses("geodns fleet public", "a.age is sealed for a key that is not in fleet.key")
	term.Expect("mkdir below; new > below/token; geodns seal below/token",
		"warning: git does not ignore the plain file below/token; delete it, or add it to .gitignore\n...")
	term.Expect("echo below >> .gitignore; geodns seal below/token 2>&1 | grep -c 'git ignores below/token.age'", "1")
	term.Refuses("echo '<<<<<<<' >> fleet.recipients; geodns seal below/token", "fleet.recipients:3: expected a public key")
}

func TestUnseal(t *testing.T) {
	term := newSealTerminal(t)
	term.Expect(`printf 'a\0\033\r' > zones/a.secret; geodns seal zones/a.secret > /dev/null; geodns unseal zones/a.secret.age | cmp - zones/a.secret`, "")
	term.Refuses("geodns unseal zones/a.secret", "is not sealed")
	term.Refuses("sed 3d zones/a.secret.age > b.age; geodns unseal b.age", "damaged")
	term.Refuses("cp ~/other/a.age .; geodns unseal a.age", "sealed for a key that is not in")
	term.Refuses("rm fleet.key; geodns unseal a.age", "found no fleet.key")
	term.Expect("geodns unseal a.age --key-file ~/other/fleet.key | cmp - ~/other/a", "")
}

// The clone has none of the patterns for copies.
func TestCopiesOfTheKeyStayOutOfGit(t *testing.T) {
	term := newSealTerminal(t)
	term.Expect(`push true; new > a.secret; cp a.secret a.secret~; cp fleet.key 'zones/key [1]'; echo "KEY=$(cat fleet.key)" > env`, "")
	for _, command := range []string{"geodns seal a.secret", "geodns fleet public"} {
		term.Expect("rm -r .git/info; "+command+" &> /dev/null; touch fleet.key{~,.bak,.1} .fleet.key.swp '#fleet.key#'; git add -n .", "add 'a.secret.age'")
	}
	term.Expect("git check-ignore zones/{fleet.keys,my.key,top.secret}.example.zone | wc -l", "0")

	// The hook needs no key.
	term.Expect(`rm fleet.key; printf '#!/bin/sh\ngeodns check -q --no-secrets --config geodns.yaml\n' > .git/hooks/pre-commit
		chmod +x .git/hooks/pre-commit; git add -f env; rm env`, "")
	term.Refuses("git commit -m copy", "would publish the fleet's key in env")
	term.Refuses("GIT_INDEX_FILE=.git/index geodns check .", "would publish the fleet's key in env")

	// Once the copy is tracked, nothing fails.
	const warns = ` &> ~/said && grep -c "holds the fleet's key" ~/said || cat ~/said`
	term.Expect("git commit -qnm copy; git checkout -q env; check --strict --no-secrets --ignore ns-single"+warns, "1")
	term.Expect("geodns check --strict --ignore ns-single ."+warns, "1")
	term.Expect("push 'git mv env moved'"+warns, "1")
	term.accepts("cd ~/ns1")
}

func TestRotationStepByStep(t *testing.T) {
	term := newSealTerminal(t)
	term.Expect(`step() { geodns fleet rotate --step $1 > /dev/null; }; keys() { grep -v '^#' fleet.key | sed "s|$old|old|; s|.*=|new|" | xargs; }
		old=$(cat fleet.key); echo secret > a.secret; push 'geodns seal a.secret > /dev/null'`, "")
	term.Refuses("step 2", "no rotation is in progress")
	term.Refuses("step 4", "must be 1, 2 or 3")
	term.Refuses("git add -f fleet.key; step 1", "would publish the new key")
	term.Expect("git rm -q --cached fleet.key; git status -s; keys", "old")

	// The first run ends after it has saved the key.
	term.Expect("step 1; cp fleet.key ~/middle; git checkout -q fleet.recipients a.secret.age; push 'step 1'; cmp fleet.key ~/middle; keys", "old new")
	term.Refuses("step 3", "is at step 1")
	term.Expect("git clone -q ~/remote ~/colleague; echo $old | tee ~/colleague/fleet.key{,~} > ~/old; git -C ~/colleague status -s", "")
	term.Refuses("(cd ~/colleague; step 1)", "a colleague may have replaced the key")
	term.Expect("step 2; step 2; git status -s; keys", "new old")
	term.Refuses("step 1", "is at step 2")
	term.Expect("push 'step 3'; keys; stat -c %a fleet.key; geodns unseal a.secret.age", "new\n600\nsecret")
	term.Refuses("step 3", "no rotation is in progress")
	term.Refuses("geodns unseal --key-file ~/old a.secret.age", "sealed for a key that is not in")

	// No outdated file brings the old key back.
	term.Refuses("cd ~/colleague; git pull -q; step 1", "a colleague may have replaced the key")
	term.Refuses("cp ~/middle fleet.key; geodns fleet public", "a key that has been replaced")
	term.Expect("geodns fleet rotate > /dev/null; cmp fleet.key ~/author/fleet.key; git status -s", "")
}
