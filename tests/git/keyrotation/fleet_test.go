// Package keyrotation replaces the key of the guide's fleet with the commands of docs/secrets.md, over real ssh.
package keyrotation

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"geodns/tests/harness"
	"geodns/tests/harness/needs"
)

var target harness.Target

func TestMain(m *testing.M) {
	if code, done := harness.Isolate(0); done {
		os.Exit(code)
	}
	os.Exit(harness.Main(m, &target))
}

const (
	zone         = "example.org."
	updateKey    = "acme."
	updateSecret = "AwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwM="
)

// fleet adds ssh to the guide's fleet: the operator can log in to the members, and they pull with the deploy key.
type fleet struct {
	*harness.Fleet
	t   *testing.T
	ssh *harness.Machine // its directory has the files for ssh and sshd, and is on the PATH
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// startFleet starts members that run a given binary. The operator always has this build.
func startFleet(t *testing.T, binary string) *fleet {
	needs.Root(t)
	needs.Programs(t, "ssh", "/usr/sbin/sshd")
	f := &fleet{harness.NewFleet(t, target, zone), t, harness.NewMachine(t, "ssh", target.Binary)}
	f.AllowUpdates(updateKey, updateSecret)
	f.Clone.MustShell("mv deploy.key acme.key; mv deploy.key.age acme.key.age; sed -i s/deploy.key.age/acme.key.age/ geodns.yaml")
	f.UsePackagePaths()
	binary, err := filepath.Abs(binary)
	must(t, err)
	for _, m := range f.Members {
		m.Binary = binary
	}
	f.Start()

	f.ssh.Write("server/systemctl", "#!/bin/sh\n") // all units are enabled and active
	f.ssh.Write("passwd", fmt.Sprintf("root:*:0:0::%s:/bin/sh\ngeodns:x:0:0::/:/bin/false\nsshd:x:901:901::/:/bin/false\n", f.ssh.Dir))
	f.ssh.Write("shadow", "root:*:::::::\n") // sshd refuses a locked account
	f.ssh.MustShell("ln -s " + binary + ` server/geodns
		ssh-keygen -qN '' -t ed25519 -f host; ssh-keygen -qN '' -t ed25519 -f operator; echo "* $(cat host.pub)" > known_hosts
		printf '%s\n' "HostKey $PWD/host" 'StrictModes no' 'KexAlgorithms curve25519-sha256' "SetEnv PATH=$PWD/server:/usr/bin:/bin" > sshd_config
		if sshd -G -f sshd_config | grep -q ^persourcepenalties; then echo 'PerSourcePenalties no' >> sshd_config; fi
		printf '%s\n' '#!/bin/sh' "exec $(command -v ssh) -F none -i $PWD/operator -oUserKnownHostsFile=$PWD/known_hosts \"\$@\"" > ssh
		chmod +x ssh`)
	f.addDeployKey(f.run("geodns fleet public"))
	f.startSSHD(f.Members[0], nil, f.Address(1, 1), "deploy-keys")
	for _, m := range f.Members {
		f.joinOverSSH(m)
	}
	return f
}

// startSSHD starts an sshd that sees the files of a member.
func (f *fleet) startSSHD(member *harness.Machine, site *harness.Site, address, keys string) {
	sshd := harness.NewMachine(f.t, "sshd", target.Binary)
	sshd.Dir = member.Dir
	sshd.Site = site
	script := fmt.Sprintf(`mkdir -m 755 /run/sshd; mount --bind %s/passwd /etc/passwd; mount --bind %[1]s/shadow /etc/shadow
		exec /usr/sbin/sshd -De -f %[1]s/sshd_config -o AuthorizedKeysFile=%[1]s/%s -o ListenAddress=%s`, f.ssh.Dir, keys, address)
	sshd.LaunchProgram(slices.Concat(member.Launcher, []string{"sh", "-ec", script})...)
	harness.Await(f.t, "sshd listens", func() bool { return strings.Contains(sshd.Log(), "Server listening") }, sshd.Log)
}

// joinOverSSH replaces the checkout of a running member with that of geodns join.
func (f *fleet) joinOverSSH(m *harness.Machine) {
	f.startSSHD(m, m.Site, m.Addr, "operator.pub")
	m.Remove(".git")
	f.run(fmt.Sprintf("ssh root@%s geodns join root@%s:dns.git < fleet.key", m.Addr, f.Address(1, 1)))
}

var deployKey = regexp.MustCompile(`ssh-ed25519 \S+ geodns-deploy`)

// addDeployKey gives read access to the key that a command has printed.
func (f *fleet) addDeployKey(output string) {
	f.ssh.Append("deploy-keys", `restrict,command="git-upload-pack `+f.Origin+`" `+deployKey.FindString(output))
}

// keepDeployKey revokes all keys but the one that a command has printed.
func (f *fleet) keepDeployKey(output string) {
	f.ssh.Remove("deploy-keys")
	f.addDeployKey(output)
}

func (f *fleet) try(command string) (string, error) {
	return f.Clone.Shell("PATH=" + f.ssh.Dir + ":$PATH\n" + command)
}

// run types a command in the operator's clone.
func (f *fleet) run(command string) string {
	f.t.Helper()
	out, err := f.try(command)
	must(f.t, err)
	return out
}

func (f *fleet) expectRefusal(command, want string) {
	f.t.Helper()
	if out, err := f.try(command); err == nil || !strings.Contains(out, want) {
		f.t.Fatalf("%s printed %q (%v), want a failure with %q", command, out, err, want)
	}
}

func (f *fleet) pullEverywhere() {
	for _, m := range f.Running() {
		f.run("ssh root@" + m.Addr + " geodns pull")
	}
}
