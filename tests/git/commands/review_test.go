package commands

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"geodns/tests/harness"
	"geodns/tests/harness/markdown"
	"geodns/tests/harness/project"
	"geodns/tests/harness/terminal"
)

// reviewRepository creates a repository with one steered zone, and a bare one as its origin. Its
// database is not committed.
func reviewRepository(t *testing.T) *terminal.Terminal {
	term := terminal.WithBinary(t, target)()
	database := filepath.Join(t.TempDir(), "geo.mmdb")
	harness.WriteTinyDatabase(t, database)
	term.Expect(`PATH=$PWD/bin:$PATH; export HOME=$PWD GIT_CONFIG_NOSYSTEM=1
git config --global user.name test; git config --global user.email test@example.org; git config --global init.defaultBranch main
git init -q --bare origin.git; mkdir -p repo/zones && cd repo && git init -q && git remote add origin ../origin.git
printf 'zones: zones\ngeo: {networks: own.csv, database: geo.mmdb}\nkeys: [{name: k, algorithm: hmac-sha256, secret-file: absent}]\n' > geodns.yaml
printf 'prefix,country\n192.0.2.0/24,GB\n198.51.100.0/24,US\n' > own.csv
cp `+database+` .
echo 'GB www A down=any only lon nyc' > zones/example.org.expect
echo 'GB www A gets lon' >> zones/example.org.expect
echo 'zones/* export-ignore' > .gitattributes
cat > zones/example.org.zone <<'END'
$TTL 60
@ SOA ns1 hostmaster 1 3600 600 604800 60
@ NS ns1
@ NS ns2
ns1 A 192.0.2.53
ns2 A 198.51.100.53
www A 192.0.2.10
www A 198.51.100.10
lon._site TXT "v=site1; net=192.0.2.0/24; country=GB"
nyc._site TXT "v=site1; net=198.51.100.0/24; country=US"
www._steer TXT "v=steer2; check=none; policy=nearest"
END`, "")
	return term
}

// The hook in docs/review.md refuses broken zones, failed expectations and large moves.
func TestPreReceiveHook(t *testing.T) {
	term := reviewRepository(t)
	term.Expect("cat > ../origin.git/hooks/pre-receive <<'END'\n"+markdown.Blocks(markdown.Read(t, "docs/review.md", strings.NewReplacer()), "sh")+"END", "")
	term.Expect(`chmod +x ../origin.git/hooks/pre-receive; git -C ../origin.git config receive.advertisePushOptions true
push() { git add . && git commit -qm change && git push -q "$@" origin main; }; undo() { git reset -q --hard origin/main; }`, "")
	term.Expect("push", "remote: 2 passed, 0 failed, 0 skipped\n...")
	term.Expect("echo 'ftp A 192.0.2.21' >> zones/*.zone; push", "remote: 0 records removed, 1 added. No clients move.\n...")
	term.Refuses("echo 'bad A 192.0.2.256' >> zones/*.zone; push", `remote: [0-9a-f]+:zones/example.org.zone:13:`)
	term.Refuses("undo; echo '@ MX 10 nowhere' >> zones/*.zone; push", `remote: [0-9a-f]+:zones/example.org.zone:13:1: .*mx-no-address`)
	term.Refuses("undo; sed -i 's/country=GB/&; drain=yes/' zones/*.zone; push", `zones/example.org.expect:2: failed: GB www A gets lon\s+remote: +GB, 192.0.2.0/24 got nyc`)
	term.Refuses("undo; sed -i 's/country=US/&; drain=yes/' zones/*.zone; push", `(?s)nyc +lon .* 198.51.100.0/24.*more than --max-move 10%.*git push -o move.*hook declined`)
	term.Expect("git push -q -o move origin main 2>/dev/null; git rev-parse main origin/main | uniq | wc -l", "1")
	term.Refuses("git push -q origin :main", "remote: main must not be deleted")
	term.Expect("git push -q origin main:topic && git push -q origin :topic", "")
	term.Expect(`ls ../origin.git | grep -c index; ls "$TMPDIR" | wc -l`, "0\n0")
}

// The commands of docs/review.yml work, with a database that only the working tree has.
func TestReviewWorkflow(t *testing.T) {
	term := reviewRepository(t)
	var script []string
	for _, m := range regexp.MustCompile(`(?m)^ +run: (.*)`).FindAllStringSubmatch(markdown.Read(t, "docs/review.yml", strings.NewReplacer()), -1) {
		script = append(script, m[1])
	}
	if len(script) != 3 {
		t.Fatalf("found the commands %q, want 3", script)
	}
	term.Expect(`echo '*.mmdb' > .gitignore; git add . && git commit -qm first && git push -q origin main
GITHUB_BASE_REF=main GITHUB_STEP_SUMMARY=../summary.md; job() { `+strings.Join(script, " && ")+"; }", "")
	term.Expect("job >/dev/null 2>&1 && cat ../summary.md", "**No differences.**")
	term.Refuses("sed -i 's/country=US/&; drain=yes/' zones/*.zone; job", "more than --max-move")
	term.Refuses("cat ../summary.md; false", `\| - \| nyc \| lon \| \d+\.\d% \| 198.51.100.0/24 \|`)

	// A revision is read at the path of the other argument, and the index stays as it was.
	term.Expect("(cd zones; geodns diff HEAD . >/dev/null; echo $?; geodns diff HEAD HEAD:zones) 2>../notes; git status --short", "1\nThe result is incomplete: 2 inputs could not be fully read. In the rest: No differences.\nM zones/example.org.zone")
	term.Expect("grep -c 'not with that of ../geodns.yaml' ../notes", "1")
	term.Refuses("geodns diff HEAD:nothing .", "nothing not found in revision HEAD")
	term.Refuses("geodns diff -- --upload-pack=x .", "is not a file, a directory or a git revision")
	term.Refuses("geodns test --no-secrets --record HEAD", "cannot write to a git revision")
	term.Refuses(`sed -i "s|^zones: .*|zones: $HOME/zones|" geodns.yaml; git commit -qam absolute; geodns diff HEAD HEAD`, "outside the repository")
}

// The samples pass their expectations, and docs/review.md shows what diff prints for them.
func TestReviewSamples(t *testing.T) {
	term := terminal.WithBinary(t, target)()
	samples, err := filepath.Abs(project.Path("zones"))
	must(t, err)
	term.Expect("PATH=$PWD/bin:$PATH; cp -r "+samples+" zones; geodns test --no-secrets zones 2>/dev/null | grep -c '^[1-9][0-9]* passed, 0 failed, 0 skipped$'", "1")
	term.Expect(`for z in $(grep -l _steer zones/*.zone); do test -s ${z%.zone}.expect || echo $z; done`, "")
	term.Follow(markdown.Blocks(markdown.Read(t, "docs/review.md", strings.NewReplacer()), "console"), 3)
}
