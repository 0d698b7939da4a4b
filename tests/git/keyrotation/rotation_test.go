package keyrotation

import (
	"context"
	"fmt"
	"net"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/base/due"
	"geodns/tests/harness"
	"geodns/tests/harness/project"
	"geodns/tests/harness/suite"
)

const (
	rotate         = "geodns fleet rotate"
	updatedAddress = "192.0.2.7"
)

// readItems returns the numbered items in a section of the manual.
func readItems(t *testing.T, title string) []string {
	page, err := os.ReadFile(project.Path("docs/secrets.md"))
	must(t, err)
	_, section, _ := strings.Cut(string(page), "## "+title+"\n")
	section, _, _ = strings.Cut(section, "\n#")
	return regexp.MustCompile(`(?m)^\d\. .*\n(\n*   .*\n)*`).FindAllString(section, -1)
}

func findCommands(item string) []string {
	block := regexp.MustCompile("(?s)```sh\n(.*)\n *```").FindStringSubmatch(item)
	if block == nil {
		return nil
	}
	return strings.Split(block[1], "\n")
}

// followRotation counts a step for each command line, and for each item that is done elsewhere. flags are for the first command.
func (f *fleet) followRotation(flags string) (steps int) {
	var printed string
	for _, item := range readItems(f.t, "Replace the fleet's key") {
		commands := findCommands(item)
		steps += max(1, len(commands))
		switch {
		case commands != nil:
			printed = ""
			for _, command := range commands {
				printed += f.run(command + flags)
				flags = ""
			}
		case strings.Contains(item, "add the deploy key"):
			f.addDeployKey(printed)
		case strings.Contains(item, "revoke the old deploy key"):
			f.keepDeployKey(printed)
		case !strings.Contains(item, "password manager"):
			f.t.Fatalf("the manual has the step %q, want one that this test knows", item)
		}
	}
	return steps
}

func sendUpdate(m *harness.Machine, label, secret string) error {
	update := new(dns.Msg).SetUpdate(zone)
	update.Insert([]dns.RR{&dns.A{Hdr: dns.RR_Header{Name: label + "." + zone, Rrtype: dns.TypeA, Ttl: 60}, A: net.ParseIP(updatedAddress)}})
	return sendSigned(m, update, updateKey, secret)
}

// keepUpdating sends updates to the members in turn. The function that it returns stops that, and looks for each acknowledged one.
func (f *fleet) keepUpdating() (verify func()) {
	ctx, stop := context.WithTimeout(f.t.Context(), 10*time.Minute)
	members := f.Running()
	var acknowledged []string
	var failures []error
	done := make(chan struct{})
	go func() {
		defer close(done)
		for i := 0; due.Sleep(ctx, 250*time.Millisecond); i++ {
			label := fmt.Sprint("host", i)
			if err := sendUpdate(members[i%len(members)], label, updateSecret); err != nil {
				failures = append(failures, err)
			} else {
				acknowledged = append(acknowledged, label)
			}
		}
	}()
	return func() {
		stop()
		<-done
		f.t.Logf("%d updates were acknowledged, and %d failed: %v", len(acknowledged), len(failures), failures)
		if len(acknowledged) == 0 {
			f.t.Error("no update was acknowledged, want updates to continue")
		}
		for _, label := range acknowledged {
			f.AwaitAnswer(label, updatedAddress)
		}
	}
}

func TestRotationOfTheManual(t *testing.T) {
	suite.Extra.Only(t) // TestRotateAJoinedServer stays
	measureRotation(t, target.Binary)
}

func TestRotationOfThePreviousRelease(t *testing.T) {
	previous := suite.Previous(t)
	if previous == "" {
		t.Skip("this needs the previous release; run make conformance PART=mixed")
	}
	measureRotation(t, previous)
}

func measureRotation(t *testing.T, binary string) {
	t.Parallel()
	f := startFleet(t, binary)
	old := f.Clone.Read("fleet.key")
	verifyUpdates := f.keepUpdating()
	steps := f.followRotation("")
	t.Logf("the rotation has taken %d steps", steps)
	if steps > 12 {
		t.Errorf("the rotation takes %d steps, want at most 12", steps)
	}
	verifyUpdates()
	f.AwaitProtected()
	f.expectReplaced(old)
}

func TestRotationWithMistakes(t *testing.T) {
	suite.Extra.Only(t)
	t.Parallel()
	f := startFleet(t, target.Binary)
	old := f.Clone.Read("fleet.key")
	verifyUpdates := f.keepUpdating()
	f.run("cp -a . ../colleague; cp -a . ../outdated")
	f.expectRefusal(rotate+" --without ns9", "not in fleet.servers")
	printed := f.run(rotate)
	f.expectRefusal(rotate, "commit and push")
	f.run("git commit -am key")
	f.expectRefusal(rotate, "commit and push")
	f.Push()

	// A colleague seals a file for the old key alone.
	f.run("cd ../colleague; echo late > a.secret; geodns seal a.secret; git add .; git commit -m late; git pull --rebase; git push")
	f.expectRefusal(rotate, "run git pull")
	f.expectRefusal("git pull; "+rotate, "commit and push")
	f.Push()

	// The new deploy key is forgotten, and then the old one is revoked too early.
	f.expectRefusal(rotate, "add this read-only deploy key")
	f.keepDeployKey(printed)

	// The command dies when only the first server has dropped the old key, because nothing reads its output.
	t.Log(f.run(rotate + " | true"))
	if first, second := f.Members[0].Read("fleet.key"), f.Members[1].Read("fleet.key"); first == second {
		t.Fatalf("two servers have the keys %q, want a half-finished step", first)
	}
	f.run(rotate)
	f.expectRefusal(rotate, "commit and push")
	f.Push()
	f.run("geodns unseal a.secret.age")
	f.expectRefusal("cd ../outdated; "+rotate, "has other keys")
	verifyUpdates()
	f.expectReplaced(old)
}

// The lost server's successor has a new address.
func TestChecklistForALostServer(t *testing.T) {
	suite.Extra.Only(t)
	t.Parallel()
	f := startFleet(t, target.Binary)
	items := readItems(t, "A colleague has left, or a disk is lost")
	old := f.Clone.Read("fleet.key")
	lost := f.Members[2]
	lost.Kill()
	primary := f.AwaitPrimary()
	f.expectRefusal(rotate, "--without ns3")
	verifyUpdates := f.keepUpdating()
	f.followRotation(" --without ns3")
	verifyUpdates()
	if got := lost.Read("fleet.key"); got != old {
		t.Errorf("the lost server has the keys %q, want only the old one", got)
	}
	for _, command := range findCommands(items[3]) {
		f.run(command)
	}

	successor := f.NewMachine(4)
	successor.Name = lost.Name
	f.Members[2] = successor
	f.UsePackagePaths()
	f.run(fmt.Sprintf("sed -i s/%s/%s/ geodns.yaml %s", lost.Addr, successor.Addr, f.ZoneFile))
	f.Push()
	f.pullEverywhere()
	f.Install(successor)
	successor.Start()
	f.joinOverSSH(successor)
	f.AwaitProtected()
	f.expectReplaced(old)

	if sendUpdate(primary, "stolen", updateSecret) == nil {
		t.Error("an update with the old secret has succeeded, want it refused")
	}
	must(t, sendUpdate(f.AwaitPrimary(), "renewed", f.run(`geodns unseal acme.key.age | grep secret | cut -d'"' -f2`)))
	f.run(strings.Replace(findCommands(items[7])[0], "192.0.2.53", primary.Addr, 1))
	f.run("tar -xOf ~/geodns-backup-*.tar etc/geodns/fleet.key | cmp - fleet.key")
}
