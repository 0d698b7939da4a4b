package demo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"geodns/internal/control"
)

// patience is the timeout for a node to change state. Recovery takes eight seconds with maximum
// flap damping.
const patience = 30 * time.Second

// ownChecks are the labels of the checks in zone.tmpl.
var ownChecks = []string{"web", "mx"}

// Switch starts or stops a node or site of the running demo. It returns once the name servers'
// answers reflect the change.
func Switch(ctx context.Context, name string, up bool, out io.Writer) error {
	list, dir, hidden, err := request(name, "", up)
	if err != nil {
		return err
	}
	state, verdict := "stopped", "down"
	if up {
		state, verdict = "running", "up"
	}
	for _, n := range list {
		subject := fmt.Sprintf("%s (%s) is %s", n.Name, n.Addr, state)
		for _, s := range nameServers() {
			explained, blind := !s.primary(), strings.Contains(hidden, s.Name+" "+n.Name)
			err := await(ctx, s.client(dir), n, func(status *control.Status, t *control.Target) bool {
				if up && t.Verdict == "down" && t.Damped && !explained {
					explained = true
					fmt.Fprintf(out, "%s has failed recently, so geodns waits for %d successful probes (flap damping)\n", n.Name, t.Rise)
				}
				return t.Verdict == verdict && (t.Own == "" || blind) && published(status, n, up)
			})
			if err != nil {
				return fmt.Errorf("%s, but geodns has not marked it %s: %w", subject, verdict, err)
			}
		}
		fmt.Fprintf(out, "%s, and geodns has marked it %s\n", subject, verdict)
	}
	return nil
}

// Blind makes a name server's probes of a node or site time out, or ends that. It returns once the
// server has noticed.
func Blind(ctx context.Context, server, name string, blind bool, out io.Writer) error {
	s, err := nameServerOf(server)
	if err != nil {
		return err
	}
	list, dir, state, err := request(name, s.Name, !blind)
	if err != nil {
		return err
	}
	for _, n := range list {
		var own, voted string
		err := await(ctx, s.client(dir), n, func(_ *control.Status, t *control.Target) bool {
			own, voted = cmp.Or(t.Own, t.Verdict), t.Verdict
			return (own == "up") == (!blind && strings.Contains(state, "running "+n.Name))
		})
		if err != nil {
			return fmt.Errorf("%s has not changed its verdict on %s: %w", s.Name, n.Name, err)
		}
		fmt.Fprintf(out, "%s finds %s (%s) %s, and the fleet votes it %s\n", s.Name, n.Name, n.Addr, own, voted)
	}
	return nil
}

// connect connects to a running demo. It tries the one started by "make run" in the current
// directory first, then the one in the user's cache directory.
func connect() (dir string, conn net.Conn, err error) {
	own, _ := userDir() // on error, a demo started by "make run" can still be found
	for _, dir := range []string{localDir, own} {
		if checkPrivate(dir) != nil {
			continue
		}
		if conn, err := net.Dial("unix", filepath.Join(dir, demoSocket)); err == nil {
			return dir, conn, nil
		}
	}
	return "", nil, errors.New("no running demo found; start one with geodns demo, or change to the directory where you ran \"make run\"")
}

// FindSocket returns the control socket of a running demo, or "" if none is running.
func FindSocket() string {
	dir, conn, err := connect()
	if err != nil {
		return ""
	}
	defer conn.Close()
	return filepath.Join(dir, controlSocket)
}

// request sends a command to the running demo; see farm.command.
func request(name, server string, up bool) (list []node, dir, hidden string, err error) {
	if list, err = nodesOf(name); err != nil {
		return nil, "", "", err
	}
	dir, conn, err := connect()
	if err != nil {
		return nil, "", "", err
	}
	defer conn.Close()
	client := http.Client{Timeout: patience, Transport: &http.Transport{
		DialContext: func(context.Context, string, string) (net.Conn, error) { return conn, nil },
	}}
	res, err := client.PostForm("http://demo/", url.Values{"name": {name}, "server": {server}, "up": {fmt.Sprint(up)}})
	if err != nil {
		return nil, "", "", fmt.Errorf("the demo is not responding: %w; restart it", errors.Unwrap(err))
	}
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	if res.StatusCode != http.StatusOK {
		err = errors.Join(errors.New(strings.TrimSpace(string(text))), err)
	}
	return list, dir, string(text), err
}

// await waits until done accepts a name server's status of a node, which is probed for each of its names.
func await(ctx context.Context, server *control.Client, n node, done func(*control.Status, *control.Target) bool) error {
	for end := time.Now().Add(patience); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
		s, err := server.Status(ctx, true)
		if err != nil {
			return err
		}
		targets := n.targets(&s)
		if len(targets) == 0 {
			break
		}
		if !slices.ContainsFunc(targets, func(t control.Target) bool { return !done(&s, &t) }) {
			return nil
		}
	}
	return fmt.Errorf("check for a running drill, blinded name servers or an edit to %s", zoneFile)
}

// targets returns the probes of the node's web and mail servers. An edit to the zone may have added other checks.
func (n node) targets(s *control.Status) (found []control.Target) {
	for _, t := range s.Nodes.Targets {
		if t.Zone == apex && slices.Contains(ownChecks, t.Check) && t.Address == n.Addr.String() {
			found = append(found, t)
		}
	}
	return found
}

// published reports whether DNS answers reflect a node's health yet. They lag slightly behind the
// probes.
func published(s *control.Status, n node, up bool) bool {
	// Web and mail return separately. An edit to the zone may have removed a policy.
	records := min(n.countPolicies(), len(n.targets(s)))
	return !slices.ContainsFunc(s.Nodes.Places, func(p control.Place) bool {
		lags := p.Records.Live > 0
		if up {
			lags = p.Records.Live < records
		}
		return p.Zone == apex && p.Name == n.Name && p.Records.Drained == 0 && lags
	})
}
