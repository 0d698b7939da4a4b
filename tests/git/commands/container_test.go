package commands

import (
	"fmt"
	"regexp"
	"testing"
	"time"

	"geodns/tests/harness"
	"geodns/tests/harness/needs"
	"geodns/tests/harness/terminal"
)

// awaits repeats a command until it succeeds, and prints a match for the pattern.
func (term pullTerminal) awaits(command, pattern string) {
	term.T.Helper()
	must(term.T, harness.Retry(time.Minute, 100*time.Millisecond, func() error {
		if got, code := term.Start(command, terminal.ExitMark); code != "0" || !regexp.MustCompile(pattern).MatchString(got) {
			return fmt.Errorf("$ %s\nexits with %s and prints\n%s\nbut should print %q", command, code, got, pattern)
		}
		return nil
	}))
}

func TestPullEvery(t *testing.T) {
	term := newPullTerminal(t)
	for _, pause := range []string{"0", "-1m", "999ms", "25h"} {
		term.Refuses("pull --every "+pause, "--every must be between 1s and 24h")
	}
	term.Expect("geodns pull --config $config --every 1s > ~/out 2> ~/err & loop=$!", "")
	term.awaits("cat ~/out", "no server is running")
	term.serve()
	term.Expect(`push 'echo "new A nonsense" >> $zone'`, "")
	term.awaits("cat ~/err", "(?s)is applied, except for example.org.*nonsense")
	term.Expect(`push 'sed -i s/nonsense/192.0.2.2/ $zone'`, "")
	term.awaits("cat ~/out", "checked out commit.*\nthe pull succeeds again\n$")
	term.Expect("ask new; kill -INT $loop; wait $loop; echo $?", "192.0.2.2\n0")
}

// orphanScript leaves a process behind, and adds its ID to the file orphans. The ID is from the test's /proc, in which the
// process remains until it is reaped.
const orphanScript = `printf '%s\n' '#!/bin/sh' "{ read -r id _ </proc/self/stat; echo \$id >>$HOME/orphans; } &" "exec cat" > ~/leave
printf '%s\n' '#!/bin/sh' "$HOME/leave </dev/null | cat; exit 1" > ~/orphan; chmod +x ~/leave ~/orphan; touch ~/orphans
orphan_state() { test -s ~/orphans && { grep -s State /proc/$(head -1 ~/orphans)/status || echo reaped; }; }`

func TestServerAsProcess1(t *testing.T) {
	needs.Root(t)
	term := newPullTerminal(t)
	term.Expect(orphanScript, "")
	term.Expect(`echo "checks: {app: {command: [$HOME/orphan]}}" >> $config; echo 'probe-allow: [192.0.2.0/28]' >> $config
		printf '%s\n' 'app._check TXT "v=check1; type=exec; use=app; every=1s"' 'www._steer TXT "v=steer2; check=app"' >> $zone`, "")
	term.Expect("unshare --pid --kill-child geodns serve --config $config 2> ~/log &", "")
	term.awaits("orphan_state", "reaped")
	term.Expect("geodns status --config $config -o json | grep -c '\"pid\": *1,'", "1")
}

func TestPullAsProcess1(t *testing.T) {
	needs.Root(t)
	term := newPullTerminal(t)
	term.Expect(orphanScript, "")
	// This ssh hangs until SIGTERM reaches it.
	term.Expect(`git remote set-url origin git.example:dns; export GIT_SSH_VARIANT=simple GIT_SSH_COMMAND='~/orphan; sleep 600; :'`, "")
	term.Expect(`unshare --pid --kill-child sh -c 'read -r id _ </proc/self/stat; echo $id >~/pid; exec "$@"' - \
		geodns pull --config $config --every 1h > ~/log 2>&1 &`, "")
	term.awaits("orphan_state", "reaped")
	term.Expect("kill $(cat ~/pid); wait $!; echo $?; cat ~/log", "0")
}
