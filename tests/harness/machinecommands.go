package harness

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"
)

// findBinary returns a path that is also valid in the machine's directory.
func (m *Machine) findBinary() string {
	path, err := filepath.Abs(m.Binary)
	m.must(err)
	return path
}

// Command prepares a program to run at the machine's site, with its own home and with geodns on its PATH.
func (m *Machine) Command(words ...string) *exec.Cmd {
	if m.Site != nil {
		words = append(m.Site.Enter(), words...)
	}
	cmd := exec.Command(words[0], words[1:]...)
	cmd.Dir = m.Dir
	// Under a git hook, the variables would lead to the repository of geodns itself.
	cmd.Env = slices.DeleteFunc(cmd.Environ(), func(v string) bool { return strings.HasPrefix(v, "GIT_") })
	cmd.Env = append(cmd.Env, "HOME="+m.home, "XDG_CONFIG_HOME="+m.home, "GIT_CONFIG_NOSYSTEM=1",
		"PATH="+filepath.Dir(m.findBinary())+":"+os.Getenv("PATH")+":/usr/sbin",
		"GIT_AUTHOR_NAME=author", "GIT_COMMITTER_NAME=author", "EMAIL=author@example.org")
	return cmd
}

// collectOutput runs a command. An error includes the title and the output.
func (m *Machine) collectOutput(title string, cmd *exec.Cmd) (string, error) {
	out, err := cmd.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%s on %s: %w: %s", title, m.Name, err, out)
	}
	return string(out), err
}

// Run runs a command of geodns against the server's control socket. An error includes the output.
func (m *Machine) Run(args ...string) (string, error) {
	cmd := exec.Command(m.Binary, slices.Concat(args, []string{"--socket", m.Socket})...)
	return m.collectOutput("geodns "+strings.Join(args, " "), cmd)
}

// MustRun is like Run, for a command that must succeed.
func (m *Machine) MustRun(args ...string) string {
	m.t.Helper()
	out, err := m.Run(args...)
	m.must(err)
	return out
}

// RunWithConfig is like Run, for commands that need the machine's files or network, such as check and pull.
func (m *Machine) RunWithConfig(args ...string) (string, error) {
	words := slices.Concat(m.Launcher, []string{m.findBinary()}, args, []string{"--config", m.Config})
	return m.collectOutput("geodns "+strings.Join(args, " "), m.Command(words...))
}

// Shell runs a script in the machine's directory, up to its first failure. An error includes the output.
func (m *Machine) Shell(script string) (string, error) {
	return m.collectOutput(script, m.Command("bash", "-ec", script))
}

// MustShell is like Shell, for a script that must succeed.
func (m *Machine) MustShell(script string) string {
	m.t.Helper()
	out, err := m.Shell(script)
	m.must(err)
	return out
}

// mountAsInstalled gives the machine's files their paths in the package. The server runs as root, so the service's
// user is another name for root.
const mountAsInstalled = `mount -t tmpfs tmpfs /run
mkdir -p /run/etc/geodns /run/lib/geodns /run/geodns
{ grep -v ^geodns: /etc/passwd; echo geodns:x:0:0::/:/bin/false; } > /run/etc/passwd
{ grep -v ^geodns: /etc/group; echo geodns:x:0:; } > /run/etc/group
mount -t overlay -o lowerdir=/run/etc:/etc overlay /etc
mount -t overlay -o lowerdir=/run/lib:/var/lib overlay /var/lib
mount --rbind . /etc/geodns
mount --bind state /var/lib/geodns
grep -qs ^store: geodns.yaml || mount -t tmpfs tmpfs /etc/geodns/state
ln -s "$PWD/socket" /run/geodns/control.sock
cd
`

// Login is like Shell, but runs the manual's commands as they are written: the script starts in root's home, and
// finds the machine's files in /etc/geodns and /var/lib/geodns. There is no systemd, and the rest of /etc is read-only.
func (m *Machine) Login(script string) (string, error) {
	return m.collectOutput(script, m.Command("unshare", "--mount", "bash", "-ec", mountAsInstalled+script))
}

// Get reads a route of the control socket, such as "status". That costs much less than a command.
func (m *Machine) Get(route string) ([]byte, error) {
	dial := func(context.Context, string, string) (net.Conn, error) { return net.Dial("unix", m.Socket) }
	client := http.Client{Timeout: longPatience, Transport: &http.Transport{DisableKeepAlives: true, DialContext: dial}}
	response, err := client.Get("http://localhost/v1/" + route)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s on %s: %s: %s", route, m.Name, response.Status, body)
	}
	return body, err
}

// Expect returns an error unless the server gives a name exactly the wanted IPv4 addresses, which are sorted as
// text and separated by spaces. For a response without addresses, want is the response code.
func (m *Machine) Expect(name, want string) error {
	client := dns.Client{Timeout: 30 * time.Second}
	r, _, err := client.Exchange(new(dns.Msg).SetQuestion(dns.Fqdn(name), dns.TypeA).SetEdns0(1232, true), net.JoinHostPort(m.Addr, "53"))
	if err != nil {
		return err
	}
	var list []string
	for _, rr := range r.Answer {
		if a, ok := rr.(*dns.A); ok {
			list = append(list, a.A.String())
		}
	}
	slices.Sort(list)
	if got := cmp.Or(strings.Join(list, " "), dns.RcodeToString[r.Rcode]); got != want {
		return fmt.Errorf("%s is %q on %s, want %q", name, got, m.Name, want)
	}
	return nil
}
