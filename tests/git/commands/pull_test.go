package commands

import (
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"geodns/tests/harness"
	"geodns/tests/harness/needs"
	"geodns/tests/harness/terminal"
)

// pullSetup leaves the shell in ns1, a server's checkout. The author's clone is beside it.
const pullSetup = `unset ${!GIT_@}; export HOME=$PWD PATH=$PWD/bin:$PATH GIT_CONFIG_NOSYSTEM=1 LC_ALL=C no_proxy='*'; umask 022
git config --global user.name author; git config --global user.email author@example.org; git config --global init.defaultBranch main
port=5301 zone=zones/example.org.zone config=$PWD/ns1/geodns.yaml
push() { (cd ~/author && eval "$1" && git add -A && git commit -qm change && git push -qfu origin main); }
pull() { geodns pull --config $config "$@"; }
current() { test $(git rev-parse HEAD) = $(git -C ~/author rev-parse HEAD); }
warning() { geodns status --socket ~/ns1/control.sock | tr -s ' \n' ' ' | grep -o 'geodns pull has been failing.*'; }
ask() { dig @127.0.0.1 -p $port +short $1.example.org; }
mkdir -p author/zones; git init -q --bare remote; git init -q author; git -C author remote add origin ~/remote
printf '$TTL 60\n@ SOA ns hostmaster 1 3600 600 604800 60\n@ NS ns\nns A 192.0.2.53\nwww A 192.0.2.1\n' > author/$zone
printf 'listen: ["127.0.0.1:5301"]\nhttp: ""\nstore: ""\ncontrol: control.sock\n%s\n' "$geography" > author/geodns.yaml
push 'echo "*.secret" > .gitignore' && git clone -q remote ns1 && cd ns1`

type pullTerminal struct{ *terminal.Terminal }

func newPullTerminal(t *testing.T) pullTerminal {
	term := pullTerminal{terminal.WithBinary(t, target)()}
	// Each pull would otherwise load the built-in geography. TestPullAsRoot needs a copy that others can read.
	database := filepath.Join(t.TempDir(), "geo.mmdb")
	harness.WriteTinyDatabase(t, database)
	term.Expect(`install -m 644 `+database+` .; geography="geo: {database: $PWD/geo.mmdb}"`, "")
	term.Expect(terminal.FreePorts(t).Replace(pullSetup), "")
	return term
}

func (term pullTerminal) serve() {
	term.T.Helper()
	term.Expect("geodns serve --config $config 2> ~/log &", "")
	term.Expect("geodns status --config $config", "...")
}

// accepts runs a command, after which a pull must reach the author's commit and leave no warning.
func (term pullTerminal) accepts(command string) {
	term.T.Helper()
	term.Expect(command+" && pull && current && ! warning", "...")
}

// rejects runs a command, after which a pull must fail, and change neither the commit nor a file.
func (term pullTerminal) rejects(command, pattern string) {
	term.T.Helper()
	const state = `"$(git rev-parse HEAD; grep -r --exclude-dir=.git '' . | sort)"`
	term.Expect(command+" && before="+state, "...")
	term.Refuses("pull", pattern)
	term.Expect(`diff <(echo "$before") <(echo `+state+")", "")
}

// holds runs a command, after which a pull must reach the author's commit, and fail for a zone. The status must not blame the pull.
func (term pullTerminal) holds(command, pattern string) {
	term.T.Helper()
	term.Expect(command, "...")
	term.Refuses("pull", "(?s)is applied, except for .*"+pattern)
	term.Expect("current && ! warning", "")
}

func (term pullTerminal) warns(pattern string) {
	term.T.Helper()
	term.Refuses("! warning", pattern)
}

func TestPullChecksFirst(t *testing.T) {
	term := newPullTerminal(t)
	term.serve()
	term.accepts(`umask 077; push 'sed -i s/2.1$/2.2/ $zone'`)
	term.Expect("ask www; stat -c %a $zone; pull", "192.0.2.2\n644")

	term.holds(`push 'sed -i s/2.2$/2.3/ $zone; echo "bad A nonsense" >> $zone'`, `/ns1/zones/example.org.zone:6:.*nonsense`)
	term.Refuses("pull", "nonsense")
	term.Expect("ask www; pull -o json 2> /dev/null | grep faulty", "192.0.2.2\n\"faulty\": true,")
	term.holds(`push 'sed -i /^bad/d $zone; echo "GB www A gets 192.0.2.2" > zones/example.org.expect'`, "example.org.expect:1: failed")
	term.accepts(`push 'sed -i s/2.2$/2.3/ zones/*.expect'`)
	term.Expect("ask www", "192.0.2.3")

	term.holds(`push 'echo "GB ns A gets 192.0.2.99" >> zones/example.org.expect'`, "example.org.expect:2: failed")
	term.accepts(`push 'sed -i /2.99/d zones/*.expect'`)

	const invalid = "is rejected.*ns1/geodns.yaml:6:.*nonsense"
	term.rejects(`push 'echo "nonsense: 1" >> geodns.yaml'`, invalid)
	term.warns(invalid)
	term.rejects(`sed -i 's/"since":"[^"]*"/"since":"2020-01-02T03:04:05Z"/' .git/geodns-pull.json; push 'touch other'`, invalid)
	term.warns("since 2020-01-02 03:04:05 UTC.*nonsense")
	term.Expect("git pull -q && ! warning", "")
	term.Refuses("pull", "nonsense")
	term.accepts(`push 'sed -i /nonsense/d geodns.yaml'`)
	term.rejects(`push 'git rm -qr zones'`, "directory not found in this commit")
	term.rejects(`push 'git revert -n HEAD; git -c protocol.file.allow=always submodule -q add -b main ~/remote shared'`,
		"submodules are not supported; remove shared with git rm")
	term.accepts(`push 'git rm -q shared'`)
	term.Expect("ls $TMPDIR", "")
}

// Only the built-in geography has a network in Germany.
func TestPullWithTheBuiltInGeography(t *testing.T) {
	term := newPullTerminal(t)
	term.accepts(`push 'sed -i /^geo:/d geodns.yaml; echo "DE www A gets 192.0.2.1" > zones/example.org.expect'`)
}

func TestPullRemovesTheLastZone(t *testing.T) {
	term := newPullTerminal(t)
	term.serve()
	term.rejects(`push 'git rm -q $zone'`, `commit an empty file zones/\.gitkeep`)
	term.accepts(`push 'mkdir zones; touch zones/.gitkeep'`)
	term.Expect("geodns reload --force --config $config", "...")
	term.Expect("dig @127.0.0.1 -p $port www.example.org | grep -o REFUSED", "REFUSED")
}

func TestPullFindsTheServersFiles(t *testing.T) {
	term := newPullTerminal(t)
	term.serve()
	term.rejects(`push 'mkdir keys; touch keys/README
		echo "keys: [{name: a., algorithm: hmac-sha256, secret-file: keys/a.secret},
		  {name: b., algorithm: hmac-sha256, secret-file: ../b.secret}]" | xargs >> geodns.yaml'`, "secret-file")
	term.accepts("mkdir keys; head -c 32 /dev/urandom | base64 | tee keys/a.secret > ../b.secret")
	term.accepts(`echo 'own A 192.0.2.9' > zones/own.inc; push 'echo "\$INCLUDE own.inc" >> $zone'`)
	term.accepts(`push 'touch zones/new.inc; echo "\$INCLUDE $HOME/ns1/zones/new.inc" >> $zone'`)
	term.holds(`push 'rm zones/new.inc'`, "cannot open the included file")
	term.accepts(`push 'sed -i /new.inc/d $zone'`)

	// Each path must lead to the new commit's files, not to those in service.
	term.Expect("kill %%; wait", "")
	const check = `www._steer TXT \"v=steer2; check=c\"\nc._check TXT \"v=check2; type=exec; use=app\"`
	term.accepts(`push 'echo "checks: {app: {command: [/bin/true]}}" >> geodns.yaml'`)
	for _, layout := range []string{
		`push 'echo "zones: $HOME/ns1/zones/" >> geodns.yaml'`,
		`ln -s ns1 ~/link; config=~/link/geodns.yaml; push 'sed -i s,/ns1/,/link/, geodns.yaml'`,
	} {
		term.accepts(layout)
		term.rejects(`push 'printf "`+check+`\n" >> $zone; sed -i s/app:/other:/ geodns.yaml'`, "is rejected.*use=app")
		term.accepts(`push 'git revert -n HEAD'`)
	}
	term.accepts(`ln -s ns1/zones ~/zones; config=~/outside.yaml; head -5 geodns.yaml > $config; push 'touch zones/other'`)
	term.Refuses("pull --config absent.yaml", "no such file.*--config")
	term.Refuses("rm -rf .git; pull", "not in a git checkout")
}

func TestPullAfterAnExport(t *testing.T) {
	term := newPullTerminal(t)
	// Here the repository holds only the zones.
	term.Expect(`push 'git rm -q geodns.yaml; git mv $zone .'; rm -rf .git zones; git clone -q ~/remote zones
		secret=$(head -c 32 /dev/urandom | base64 | tee a.secret); sed -i 's/^store.*/store: geodns.db/' $config; cd zones
		echo 'keys: [{name: a., algorithm: hmac-sha256, secret-file: a.secret}]' >> $config
		echo 'zone: {example.org: {updates: [{key: a.}]}}' >> $config`, "")
	term.serve()
	term.Expect(`printf "server 127.0.0.1 $port\nzone example.org\nadd a.example.org 60 A 192.0.2.7\nsend\n" |
		nsupdate -v -y hmac-sha256:a.:$secret`, "")
	term.rejects("geodns zone export --write --config $config example.org", "local edits in example.org.zone")
	term.warns("local edits")
	term.accepts(`push 'cp ~/ns1/$zone .'`)
	term.holds(`push 'echo "b A nonsense" >> example.org.zone'`, "nonsense")
	term.accepts(`push 'sed -i s/nonsense/192.0.2.8/ example.org.zone'`)
	term.Expect("ask a; ask b", "192.0.2.7\n192.0.2.8")
}

func TestPullKeepsLocalWork(t *testing.T) {
	term := newPullTerminal(t)
	const edits = "local edits in zones/example.org.zone"
	term.rejects(`echo 'a A 192.0.2.7' >> $zone`, edits)
	term.rejects(`push 'echo "b A 192.0.2.8" >> $zone'`, edits)
	term.accepts("git stash")
	term.rejects(`echo mine > a.secret; push 'echo theirs > a.secret; git add -f a.secret'`, "overwritten.*a.secret")
	term.accepts("rm a.secret")
	for _, fork := range []string{`push 'git reset -q --hard HEAD~; touch other'`, "git commit -q --allow-empty -m local"} {
		term.rejects(fork, "history was rewritten, or the commit is local")
		term.accepts(`$(pull 2>&1 | grep -o 'git reset --keep [0-9a-f]*')`)
	}
	term.rejects(`push 'git reset -q --hard HEAD~; echo "nonsense: 1" >> geodns.yaml'`, "is rejected.*nonsense")
	term.accepts(`push 'sed -i /nonsense/d geodns.yaml'; $(pull 2>&1 | grep -o 'git reset --keep [0-9a-f]*')`)
	term.rejects("git switch -q --detach", "follows no remote branch")
	term.accepts("git switch -q main")
	term.Expect(`push 'touch more'; for i in 1 2 3 4; do pull 2>&1 & done | grep -v '^not reloaded' | cut -c1-11`, "checked out")
	term.rejects("git -C ~/remote branch -m main other", "follows no remote branch")
}

func TestPullRepeatsAReload(t *testing.T) {
	term := newPullTerminal(t)
	term.serve()
	term.accepts(`push 'echo "shrink-limit: 40%" >> geodns.yaml'`)
	// The log may lag, and only a query is retried.
	term.awaits("geodns status --config $config > /dev/null; grep config-changed ~/log | grep -o shrink-limit", `^\s*shrink-limit\s*$`)
	const restart = "restart required for: workers"
	term.Refuses(`push 'echo "workers: 3" >> geodns.yaml'; pull`, restart)
	term.Refuses("pull", restart)
	term.Refuses(`push 'sed -i s/2.1$/2.2/ $zone'; pull`, restart)
	term.warns(restart)
	term.Expect("ask www; kill $!; wait", "192.0.2.2")
	term.serve()
	term.accepts("true")
}

func TestPullFromAFailingRemote(t *testing.T) {
	remote := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.Path, "/hang") {
			<-r.Context().Done() // Close waits for this, so git's helper must have ended too
		}
		w.Header().Set("WWW-Authenticate", `Basic realm="git"`)
		w.WriteHeader(http.StatusUnauthorized)
	}))
	defer remote.Close()
	term, host := newPullTerminal(t), remote.Listener.Addr().String()
	for _, url := range []string{"user:SECRET@" + host, "SECRET@" + host, host + "/?token=SECRET"} {
		term.rejects("git remote set-url origin 'http://"+url+"'", "cannot fetch")
		term.Expect("! pull 2>&1 | grep SECRET - .git/geodns-pull.json", "")
	}
	term.Refuses("git remote set-url origin "+remote.URL+"/hang; pull --timeout 500ms", "timed out after 500ms")
	term.accepts("git remote set-url origin ~/remote")
}

func TestPullAsRoot(t *testing.T) {
	needs.Root(t)
	term := newPullTerminal(t)
	term.Expect(`chmod 755 ~ $TMPDIR; pull() { geodns pull --config $config --user nobody; }`, "")
	term.rejects(`head -c 32 /dev/urandom | base64 > a.secret; chmod 640 a.secret
		push 'echo "keys: [{name: a., algorithm: hmac-sha256, secret-file: a.secret}]" >> geodns.yaml'`, "permission denied")
	term.accepts("chgrp $(id -g nobody) a.secret")
	term.rejects("chmod 700 .git", "status cannot show failed pulls")
	term.rejects("git config --global safe.directory $PWD; chown nobody .git", "belongs to user")
}

func TestPullAppliesAReplacedSecret(t *testing.T) {
	term := newPullTerminal(t)
	term.accepts(`new() { head -c 32 /dev/urandom | base64; }; old=$(new | tee a.secret)
		signed() { dig @127.0.0.1 -p $port -y hmac-sha256:a.:$1 www.example.org | grep -o 'status: [A-Z]*'; }
		reloads() { geodns status --config $config -o json | grep -A1 '"last-reload"'; }
		push 'echo "keys: [{name: a., algorithm: hmac-sha256, secret-file: a.secret}]" >> geodns.yaml'`)
	term.serve()
	term.accepts("true")
	term.Expect("signed $old", "status: NOERROR")
	term.Expect(`before=$(reloads) && pull && test "$before" = "$(reloads)"`, "")

	term.accepts("new > a.secret")
	term.Expect("signed $old", "status: NOTAUTH")
	term.Expect("signed $(cat a.secret)", "status: NOERROR")
	// A secret that has leaked must also end while the remote is down.
	term.Refuses("old=$(cat a.secret); new > a.secret; mv ~/remote ~/away; pull", "cannot fetch")
	term.Expect("mv ~/away ~/remote; signed $old", "status: NOTAUTH")
	term.Refuses("echo '?' > a.secret; pull", "the reload failed.*a.secret")
}

// Errors hold a commit's zone even with risky-changes: warn, unless the zone had them before.
func TestPullJudgesTheChange(t *testing.T) {
	term := newPullTerminal(t)
	term.serve()
	term.accepts(`push 'echo "risky-changes: warn" >> geodns.yaml; seq -f "h%g A 192.0.2.9" 20 >> $zone'`)
	term.holds(`push 'echo "@ MX 1 gone" >> $zone'`, "gone.example.org. does not exist")
	term.accepts("geodns zone reload example.org --force --config $config")
	term.accepts(`push 'sed -i "2a new A 192.0.2.7" $zone'`)
	term.holds(`push 'echo "new MX 1 gone" >> $zone'`, "new.example.org.: the mail exchanger")
	// A loss may be intended.
	term.Expect(`push 'sed -i -e /^h/d -e "/^new MX/d" $zone' && pull | grep -c 'is held.*would remove' && current`, "1")
}

// Settings that break a zone reject the commit, but a zone's own mistake blocks no setting.
func TestPullTellsSettingsFromZones(t *testing.T) {
	term := newPullTerminal(t)
	term.serve()
	term.accepts(`push 'echo "world www A gets 192.0.2.1" > zones/example.org.expect'`)
	term.rejects(`push 'echo "zone: {example.org: {query-allow: [10.0.0.0/8]}}" >> geodns.yaml'`, "is rejected.*example.org.expect:1: failed")
	term.accepts(`push 'git revert -n HEAD'`)
	term.holds(`push 'echo "shrink-limit: 40%" >> geodns.yaml; sed -i s/2.1$/2.2/ $zone'`, "example.org.expect:1: failed")
	term.holds(`push 'echo "zone: {new.example: {file: db.new}}" >> geodns.yaml; echo "a A nonsense" | cat $zone - > zones/db.new'`, "db.new:6:")
}

// A parent keeps the names that a commit gives to a new zone with a mistake.
func TestPullKeepsNamesOfFaultyChild(t *testing.T) {
	term := newPullTerminal(t)
	term.serve()
	term.accepts(`push 'echo "www.shop A 192.0.2.1" >> $zone'`)
	term.holds(`push 'echo "a A nonsense" | cat $zone - | grep -v shop > zones/shop.example.org.zone; sed -i /shop/d $zone'`, "nonsense")
	term.Expect("ask www.shop", "192.0.2.1")
	term.accepts(`push 'sed -i -e /nonsense/d -e s/2.1$/2.2/ zones/shop.example.org.zone'`)
	term.Expect("ask www.shop", "192.0.2.2")
}

// newPullTerminalWithCustomer serves a second zone, whose www and bare domain point to the first.
func newPullTerminalWithCustomer(t *testing.T, settings string) pullTerminal {
	term := newPullTerminal(t)
	term.serve()
	term.Expect(`shop=zones/shop.example.zone; head='$TTL 60\n@ SOA ns.example.org. h 1 3600 600 604800 60\n@ NS ns.example.org.\n'
		shop() { dig @127.0.0.1 -p $port +short ${1:+$1.}shop.example; }`, "")
	term.accepts(`push 'echo "` + settings + `" >> geodns.yaml; echo "web.eu A 192.0.2.5" >> $zone
		printf "$head@ ALIAS web.eu.example.org.\nwww CNAME www.example.org.\n" > $shop'`)
	return term
}

func TestPullHoldsPointersToNowhere(t *testing.T) {
	term := newPullTerminalWithCustomer(t, "")
	for _, typo := range []string{"s/CNAME www/CNAME wwww/", "/CNAME/s/[.]$//", "s/CNAME www./CNAME /", "s/ALIAS web/ALIAS wwb/"} {
		term.holds(`push 'sed -i "`+typo+`" $shop'`, "shop.example. without the target")
		term.Expect("shop; shop www", "192.0.2.5\nwww.example.org.")
		term.accepts(`push 'git revert -n HEAD'`)
	}
	term.holds(`push 'printf "$head@ ALIAS wwb.example.org.\n" > zones/new.example.zone'`, "new.example. without the target wwb.example.org.")
	term.accepts(`push 'echo "wwb A 192.0.2.6" >> $zone; echo "soon CNAME later.example.org." >> $shop'`)
	term.holds(`push 'printf "$head" > zones/eu.example.org.zone'`, "without the records that example.org. has")
	term.Expect("shop", "192.0.2.5")
	term.accepts(`push 'echo "web A 192.0.2.5" >> zones/eu.example.org.zone'`)
	term.holds(`push 'printf "$head" > zones/wwb.example.org.zone'`, "without the records that example.org. has")
}

func TestChallengeMayLeadToMissingName(t *testing.T) {
	term := newPullTerminalWithCustomer(t, "")
	term.accepts(`push 'echo "_acme-challenge CNAME shop.acme.example.net." >> $shop'`)
	term.accepts(`push 'sed -i s/acme.example.net/acme.example.org/ $shop'`)
}

func TestRemediesNameTheHeldZone(t *testing.T) {
	term := newPullTerminalWithCustomer(t, "")
	term.holds(`push 'sed -i s/web.eu/web.de/ $zone $shop; echo "bad A nonsense" >> $shop'`, "nonsense")
	term.Refuses("geodns reload --force --config $config", "correct shop.example. first")
	term.holds(`push 'git rm -q $zone; printf "$head" | tee zones/a.example.zone > zones/b.example.zone'`, "nonsense")
	term.Refuses("geodns reload --config $config", "another zone is held, and may still need it")
}

func TestReloadFoldsBrokenZones(t *testing.T) {
	term := newPullTerminalWithCustomer(t, "")
	term.accepts(`push 'touch zones/web.inc; for i in $(seq 8); do printf "$head%s web.inc\n" \$INCLUDE > zones/c$i.example.zone; done'`)
	term.holds(`push 'echo "bad A nonsense" >> zones/web.inc; echo "bad A other" >> $shop'`, "nonsense")
	term.Refuses("geodns reload --config $config", `(?s)c1.example.: broken.*the same for 8 zones.*shop.example.: broken`)
	term.Expect("geodns reload --config $config 2>&1 | grep -c nonsense", "1")
}

func TestHoldOutlastsOtherCommands(t *testing.T) {
	term := newPullTerminalWithCustomer(t, "risky-changes: warn")
	term.holds(`push 'printf "bad A 192.0.2.9\n@ MX 1 gone\n" >> $shop'`, "gone.shop.example")
	term.Refuses("touch $shop; geodns reload --force --config $config", "held")
	term.Expect("shop bad", "")
	// The held version still needs the zone that the commit removes.
	term.holds(`push 'git rm -q $zone; printf "$head@ A nonsense\n" > $shop; printf "$head" | tee zones/a.example.zone > zones/b.example.zone'`, "nonsense")
	term.Expect("shop; ask www", "192.0.2.5\n192.0.2.1")
}

func TestMistypedExpectationBlocksNoOtherZone(t *testing.T) {
	term := newPullTerminalWithCustomer(t, "")
	term.holds(`push 'echo "world @ A includes 192.0.2.55" > zones/shop.example.expect'`, "shop.example.expect:1")
	term.holds(`push 'echo "web.eu A 192.0.2.6" >> $zone'`, "shop.example.expect:1")
	term.Expect("ask web.eu | sort", "192.0.2.5\n192.0.2.6")
	term.Refuses("pull", "if that is intended, change the expectations too")
	// A confirmed line stays confirmed in a fresh clone.
	term.accepts("geodns zone reload shop.example --force --config $config")
	term.accepts(`touch zones/*; push 'echo "new A 192.0.2.7" >> $shop'`)
}

func TestPullStrictAndJSON(t *testing.T) {
	term := newPullTerminal(t)
	term.Refuses("pull --strict", "no server is running that could accept it")
	term.serve()
	term.Expect(`push 'sed -i s/2.1$/2.2/ $zone'; pull --strict -o json`, `"changed": true,`+"\n"+`"broken-all": 0,`+"\n...")
	term.Expect("pull -o json", `"changed": false,`+"\n"+`"reloaded": false,`+"\n...")
	// The refusal counts even if an earlier pull has brought the commit.
	term.accepts(`push 'git rm -q $zone; mkdir zones; touch zones/.gitkeep'`)
	term.Refuses("pull --strict", "refuses the change or removal of .*example.org.zone")
	term.Expect("pull -o json", `"broken-all": 1,`+"\n...")
	term.Expect("geodns reload --force --config $config && pull --strict", "...")
}
