package process

import (
	"os"
	"path/filepath"
	"testing"

	"geodns/tests/harness"
	"geodns/tests/harness/project"
	"geodns/tests/harness/suite"
)

func TestInstall(t *testing.T) {
	installAndServe(t, `make -C clone install PREFIX=/opt/dns DESTDIR="$PWD/staged"
		manual=$(staged/opt/dns/bin/geodns --help | grep -o '/.*/staged/opt/dns/share/doc/geodns/docs')
		ls "$manual/runbooks/lost-primary.md" "$manual/../zones/mail.example.zone"`, "staged/opt/dns/bin/geodns")
}

func TestGoInstall(t *testing.T) {
	suite.Extra.Only(t)
	installAndServe(t, `GOBIN="$PWD/gobin" go install -C clone -ldflags=-w ./cmd/geodns`, "gobin/geodns")
}

// installAndServe installs from a clone, deletes the clone, and serves a steered zone with the installed binary.
func installAndServe(t *testing.T, command, binary string) {
	t.Parallel()
	must(t, harness.NoteSources())
	tree, err := filepath.Abs(project.Root())
	must(t, err)
	dir := t.TempDir()
	// The clone comes from a commit of the working tree, so it lacks whatever git ignores.
	// Compression would only cost time.
	harness.MustRun(t, "bash", "-euc", `
		cd "$1"
		unset ${!GIT_@}
		git init -q --bare origin
		git --git-dir=origin config core.compression 0
		git --git-dir=origin --work-tree="$2" add -A
		git --git-dir=origin --work-tree="$2" -c user.name=test -c user.email=test@example.org -c commit.gpgsign=false commit -q --no-verify -m tree
		git clone -q origin clone
		`+command+`
		rm -rf clone origin`, "install", dir, tree)

	must(t, os.Mkdir(filepath.Join(dir, "zones"), 0o755))
	must(t, os.WriteFile(filepath.Join(dir, "zones/example.test.zone"), []byte(`$TTL 60
@   SOA ns1 hostmaster 1 3600 600 604800 60
    NS  ns1
ns1 A   192.0.2.53
www A   192.0.2.1
    A   198.51.100.1
ber._site  TXT "v=site1; net=192.0.2.0/24; at=52.52,13.40"
tyo._site  TXT "v=site1; net=198.51.100.0/24; at=35.68,139.69"
www._steer TXT "v=steer2; check=none; policy=nearest"
`), 0o644))
	// Only the built-in geography places these subnets, in Germany and Japan.
	questions := filepath.Join(dir, "questions")
	must(t, os.WriteFile(questions, []byte(`? www.example.test. A +subnet=141.20.0.0/24
NOERROR aa
answer www.example.test. 30 A 192.0.2.1
edns any

? www.example.test. A +subnet=133.11.0.0/24
NOERROR aa
answer www.example.test. 30 A 198.51.100.1
edns any
`), 0o644))
	installed := target
	installed.Kind, installed.Binary = harness.Geodns, filepath.Join(dir, binary)
	s, err := installed.Start(harness.Spec{Dir: dir})
	must(t, err)
	if wrong, err := harness.Ask(s, questions, binary); err != nil || len(wrong) > 0 {
		t.Errorf("querying the installed server gave the error %v and the wrong answers %q, want neither", err, wrong)
	}
	must(t, s.Stop())
}
