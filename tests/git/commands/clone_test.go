package commands

import (
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"geodns/internal/base/fleetkey"
	"geodns/tests/harness/markdown"
	"geodns/tests/harness/needs"
	"geodns/tests/harness/terminal"
)

const (
	initClone = "geodns init example.org 192.0.2.10 --git --server ns1=192.0.2.53@fra --server ns2=198.51.100.53@dub "
	thirdSite = "--server ns3=203.0.113.53@iad "
	// passesReview is silent if the files in the current directory are right.
	passesReview = "geodns check --strict -q --config geodns.yaml > ../log 2>&1 && geodns test >> ../log 2>&1 || cat ../log"
)

// inClone returns a terminal in a clone of the empty repository ../origin.
func inClone(t *testing.T) *terminal.Terminal {
	needs.Programs(t, "git")
	term := terminal.WithBinary(t, target)()
	term.Expect(`unset ${!GIT_@}; export PATH=$PWD/bin:$PATH GIT_CONFIG_GLOBAL=$PWD/gitconfig
		git config --global user.name test; git config --global user.email test@example.org
		git init -q --bare -b main origin && git clone -q origin dns 2> /dev/null && cd dns`, "")
	return term
}

func TestInitClone(t *testing.T) {
	term := inClone(t)
	term.Expect("echo '*.secret*' > ../global; git config core.excludesFile ../global; git remote set-url origin git@git.example:dns.git", "")
	term.Expect(initClone+thirdSite+"--dnssec > ../steps; "+passesReview, "")
	term.Expect("grep -o 'ssh root.*' ../steps | head -1", "ssh root@192.0.2.53 geodns join git@git.example:dns.git < fleet.key")
	term.Expect("grep -o 'apt-get.*' ../steps", "apt-get update && apt-get install -y git ./geodns.deb.")
	term.Expect("touch chat.secret{,.age} deploy.key{,.age}; git add .; git ls-files | xargs; stat -c %a fleet.key",
		".gitignore chat.secret.age deploy.key.age fleet.recipients geodns.schema.json geodns.yaml "+
			"zones/.gitkeep zones/example.org.expect zones/example.org.zone\n600")
	term.Expect("grep -c 'built-in: true' geodns.yaml", "1")
	term.Expect("grep -c ^store: geodns.yaml", "0") // without root, geodns check would refuse a path in /var/lib

	text, _ := term.Start("cat fleet.key", terminal.ExitMark)
	key, err := base64.StdEncoding.DecodeString(strings.TrimSpace(text))
	must(t, err)
	term.Expect("grep -o 'ssh-ed25519.*' ../steps | uniq; tail -1 fleet.recipients", fleetkey.DeployLine(key)+"\n"+fleetkey.Recipient(key))

	term.Expect("rm chat.secret* deploy.key*; geodns check --config geodns.yaml 2> /dev/null | grep -o ', signed,'", ", signed,")
	term.Expect("sed -i s/192.0.2.10/192.0.2.11/ zones/*.zone; geodns test --no-secrets > /dev/null 2>&1", "")
	term.Refuses("sed -i /^www/d zones/*.zone; geodns test --no-secrets", "NXDOMAIN")
	term.Refuses(initClone, "geodns.yaml already exists.*edit fleet.servers")
}

func TestInitCloneRefuses(t *testing.T) {
	term := inClone(t)
	term.Refuses("geodns init example.org --git", "needs a --server")
	term.Refuses(initClone+"--dir ../origin", "git work tree")
	term.Refuses(initClone+"--dir ../missing", "git work tree")
	term.Refuses("mkdir below; "+initClone+"--dir below", "top directory")
	for pattern, message := range map[string]string{"!fleet.key": "would not ignore fleet.key", "*.age": "would ignore chat.secret.age"} {
		term.Refuses("echo '"+pattern+"' > .gitignore; "+initClone, message)
		term.Expect("ls -A | LC_ALL=C sort | xargs; cat .gitignore", ".git .gitignore below\n"+pattern)
	}
}

func TestInitCloneHidesCredentials(t *testing.T) {
	term := inClone(t)
	for remote, want := range map[string]string{
		"https://token@git.example/dns.git?token=x": "https://git.example/dns.git",
		"ssh://git:secret@git.example:22/dns.git":   "ssh://git@git.example:22/dns.git",
		"https://me:12/secret@git.example/dns.git":  "URL",
		"git@git.example:dns;reboot":                "URL",
	} {
		term.Expect("git clean -qfdx; git remote set-url origin '"+remote+"'; "+initClone+"| grep -o 'join .*' | uniq", "join "+want+" < fleet.key")
	}
}

func TestInitDomain(t *testing.T) {
	term := inClone(t)
	const records = "grep -h ' NS \\|ALIAS\\| A ' "
	term.Expect(initClone+thirdSite+"> /dev/null; sed -i /^ns3/d';/NS  ns3/d' zones/*.zone; echo '@ A 192.0.2.10' >> zones/example.org.zone", "")
	term.Expect("geodns init a.example 203.0.113.10 > /dev/null && "+records+"zones/a.example.zone",
		"@ NS ns1.example.org.\n@ NS ns2.example.org.\nwww 30 A 203.0.113.10\n@ 30 ALIAS www")
	term.Expect("geodns init shop.example --dnssec > /dev/null && "+records+"zones/shop.example.zone",
		"@ NS ns1.example.org.\n@ NS ns2.example.org.\n@ 30 ALIAS example.org.\nwww 30 ALIAS www.example.org.")
	const signed = "geodns check --config geodns.yaml 2> /dev/null | grep ', signed,' | cut -d: -f1"
	term.Expect(passesReview+"; "+signed, "zones/shop.example.zone")
	term.Expect("geodns init eu.shop.example --dnssec > ../steps; grep -c registrar ../steps; grep -A3 ^delegate ../steps", `0
		delegate it: add these lines to zones/shop.example.zone, before you serve it
		eu.shop.example. NS ns1.example.org.
		eu.shop.example. NS ns2.example.org.
		serve it: git add . && git commit -m 'Serve eu.shop.example' && git push`)
	term.Expect("grep ' NS ' ../steps | sed 's/^ *//' >> zones/shop.example.zone; "+passesReview+"; grep DS ../steps",
		"for the DS record: nothing to do, because geodns adds it to shop.example")
	term.Refuses("geodns init shop.example", "already exists")
	term.Refuses("echo 'nonsense: 1' >> geodns.yaml; geodns init b.example", "nonsense")

	// Without --git, the configuration has braces, and names each signed zone.
	term.Expect("git clean -qfdx; geodns init --dir . --dnssec --server ns.shop.example=192.0.2.53@fra --server ns2=192.0.2.54@dub > /dev/null", "")
	term.Expect("sed -i 's/$/\\r/' geodns.yaml; geodns init shop.example > /dev/null && "+records+"zones/shop.example.zone | sort; "+signed,
		"@ NS ns\n@ NS ns2.example.org.\nns A 192.0.2.53\nwww 30 ALIAS www.example.org.\nzones/example.org.zone\nzones/shop.example.zone")
}

// TestDomains follows docs/guide/domains.md on two servers, with a signed and an unsigned domain.
func TestDomains(t *testing.T) {
	needs.Programs(t, "dig")
	term, ports := inClone(t), terminal.FreePorts(t)
	run := func(command, want string) { t.Helper(); term.Expect(ports.Replace(command), want) }
	run(`geodns init example.org 192.0.2.10 --git --server ns1=127.0.0.1:5301@fra --server ns2=127.0.0.2:5301@dub > /dev/null
		sed -i '/^http:/s/.*/http: ""/' geodns.yaml
		printf '%s\n' 'store: geodns.db' 'control: control.sock' 'dnssec: {resolver: off}' >> geodns.yaml
		sed -i '/^web._check/d; s/check=web/check=none/' zones/*.zone # nothing may probe the sample address
		git add . && git commit -qm first && git push -q`, "")
	for _, name := range []string{"ns1", "ns2"} {
		run(fmt.Sprintf("git clone -q ../origin ../%s; cp fleet.key ../%[1]s; "+
			"geodns serve --config ../%[1]s/geodns.yaml --name %[1]s 2> ../%[1]s.log &", name), "")
	}
	const ns1, ns2 = " --config ../ns1/geodns.yaml", " --config ../ns2/geodns.yaml"
	run("geodns status"+ns1+` -o json | grep -A1 '"signer":' | grep -c '"heard": true'`, "2")
	run("geodns promote"+ns1, "...")
	run("geodns status"+ns2+` -o json | grep -c -m1 '"primary": "ns1"'`, "1")
	const note, unread = " | grep -c 'only the primary, ns1, judges'", " 2>&1 | grep -c 'zone files were not read'"
	run("rm -f ../ns2/.git/geodns-reloaded; geodns pull"+ns2+unread+"; geodns reload"+ns2+unread, "0\n1")
	run("geodns pull --strict"+ns2+note+"; geodns pull --strict -o json"+ns2+note+"; geodns pull --strict"+ns1+note, "1\n1\n0")

	var steps []string
	for _, m := range regexp.MustCompile("(?s)```sh\n(.*?)```").FindAllStringSubmatch(markdown.Read(t, "docs/guide/domains.md", ports), -1) {
		steps = append(steps, m[1])
	}
	if len(steps) != 3 {
		t.Fatalf("docs/guide/domains.md has %d blocks of commands, want 3: add, edit and remove", len(steps))
	}
	steps[2], _, _ = strings.Cut(steps[2], "ssh ") // these servers have no ssh
	quietly := func(commands string) { t.Helper(); run("{ "+commands+"\n} > ../log 2>&1 || cat ../log", "") }
	for flag, keys := range map[string]string{"": "0", " --dnssec": "1"} {
		quietly(strings.Replace(steps[0], "init shop.example", "init shop.example"+flag, 1) + "geodns pull" + ns1 + " && geodns pull" + ns2)
		run("dig @127.0.0.2 -p 5301 +short www.shop.example", "192.0.2.10")
		run("dig @127.0.0.2 -p 5301 +short shop.example DNSKEY | grep -c -m1 ^257", keys)

		quietly("sed -i /shop.example/d geodns.yaml; git add geodns.yaml\n" + steps[2])
		quietly("geodns pull" + ns1 + "; geodns reload --force" + ns1)
		run("grep -c 'still signed' ../log", "0")
		quietly("geodns pull" + ns2) // as its timer does
		for _, server := range []string{"127.0.0.1", "127.0.0.2"} {
			run("dig @"+server+" -p 5301 www.shop.example | grep -o REFUSED", "REFUSED")
		}
		for _, server := range []string{ns1, ns2} {
			run("geodns status"+server+" | grep -v 'to recover it' | grep -c '^!.*shop'", "0")
		}
	}
}

// A changed conffile would make dpkg ask during each upgrade, or change the settings of a running server.
func TestConffileNeverChanges(t *testing.T) {
	const released = "aecd0c4bb28642bebda4341d05650a039e38a5d7132c191a7f6899bf7d49c287"
	sum := fmt.Sprintf("%x", sha256.Sum256([]byte(markdown.Read(t, "packaging/conffile.yaml", strings.NewReplacer()))))
	if sum != released || !strings.Contains(markdown.Read(t, "packaging/setup", strings.NewReplacer()), released) {
		t.Errorf("packaging/conffile.yaml has the sum %s, want %s there and in packaging/setup; edit packaging/geodns.yaml instead", sum, released)
	}
}
