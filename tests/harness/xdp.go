package harness

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"sync"

	"github.com/miekg/dns"
	"github.com/rogpeppe/go-internal/testscript"
)

// lowerLocalRule lets other routing rules take precedence over delivery on the loopback interface.
var lowerLocalRule = sync.OnceValue(func() error { return batch("rule add pref 100 lookup local", "rule del pref 0") })

func batch(commands ...string) error {
	cmd := exec.Command("ip", "-batch", "-")
	cmd.Stdin = strings.NewReader(strings.Join(commands, "\n"))
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("ip %s: %w\n%s", strings.Join(commands, "; "), err, out)
	}
	return nil
}

// divert routes the UDP queries for a loopback port through a new veth, and adds its far end to a
// configuration file. Scenarios can then keep their addresses.
func divert(port int, config string) error {
	if why := os.Getenv(envInside); why != ownNamespace {
		return fmt.Errorf("AF_XDP tests need a network namespace of their own: %s", why)
	}
	near, far := fmt.Sprint("near", port), fmt.Sprint("far", port)
	// Without ARP, an interface sends to its own hardware address.
	const settings = " address 02:00:00:00:00:01 arp off addrgenmode none"
	err := errors.Join(lowerLocalRule(), batch(
		"link add "+near+" type veth peer name "+far, "link set "+near+settings, "link set "+far+settings,
		"link set "+near+" up", "link set "+far+" up",
		fmt.Sprintf("route add 127.0.0.0/8 dev %s src 127.0.0.1 table %d", near, port),
		fmt.Sprintf("rule add pref 50 iif lo ipproto udp dport %d lookup %[1]d", port)))
	for _, name := range []string{near, far} {
		for key, value := range map[string]string{"route_localnet": "1", "accept_local": "1", "rp_filter": "0"} {
			err = errors.Join(err, os.WriteFile("/proc/sys/net/ipv4/conf/"+name+"/"+key, []byte(value), 0))
		}
	}
	return errors.Join(err, os.WriteFile("/proc/sys/net/ipv4/conf/all/rp_filter", []byte("0"), 0), addXDPKey(port, config))
}

// addXDPKey adds a port's veth to a configuration file. The key goes last, to keep the line numbers,
// and moves there again if a scenario has appended lines.
func addXDPKey(port int, config string) error {
	content, err := os.ReadFile(config)
	key := fmt.Sprintf("xdp: {interfaces: [far%d]}", port)
	text := strings.NewReplacer(key+"\n", "", key+", ", "").Replace(string(content))
	if rest, flow := strings.CutPrefix(text, "{"); flow {
		text = "{" + key + ", " + rest
	} else {
		text = strings.TrimSuffix(text, "\n") + "\n" + key + "\n"
	}
	if err != nil || text == string(content) {
		return err
	}
	return os.WriteFile(config, []byte(text), 0o644)
}

// keepXDP restores the key after a scenario has replaced the configuration. In a git checkout, that
// would be an edit by hand, which the server treats differently from a commit.
func keepXDP(ts *testscript.TestScript) {
	if _, err := os.Stat(ts.MkAbs(".git")); err == nil {
		return
	}
	if s := of(ts).server; s != nil && s.Target.XDP {
		_ = addXDPKey(s.Port, ts.MkAbs("geodns.yaml")) // the scenario may have removed the file
	}
}

// awaitXDP waits until a response comes back through the veth. Only AF_XDP sends one that way: the
// kernel would use the loopback interface.
func (s *Server) awaitXDP(client *dns.Client) error {
	received := regexp.MustCompile(fmt.Sprintf(`near%d: *[1-9]`, s.Port))
	return s.awaitAnswer("over AF_XDP", func() bool {
		s.answers(client, ".", false)
		table, _ := os.ReadFile("/proc/net/dev")
		return received.Match(table)
	})
}
