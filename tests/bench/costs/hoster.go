//go:build linux

package main

// This file has the scenes of a server with many domains, or many steered names, that has a store.

import (
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"syscall"
)

const (
	hostedDomains = 600
	hosting       = withStore + "dnssec: {resolver: off}\n"
)

// writeDomains writes domains that follow one steered name, by with= and by ALIAS in turn. It returns the settings that sign
// one in five.
func (s *side) writeDomains() (config string) {
	const policy = "www A 127.1.0.1\n A 127.2.0.1\nwww._steer TXT \"v=steer2; policy=nearest; check=up"
	s.write(s.zoneFile("sites.example."), zoneHead+s.checkedSites()+policy+"\"\n")
	config = hosting + "zone:\n"
	for i := range hostedDomains {
		s.write(s.zoneFile(zoneName(i)), zoneHead+[]string{policy + "; with=sites.example.\"\n", "@ 30 ALIAS www.sites.example.\n"}[i%2])
		if i%5 == 0 {
			config += fmt.Sprintf("  %s: {dnssec: on}\n", zoneName(i))
		}
	}
	return config
}

// startStored measures a start with the store of the previous run, as every real restart has.
func startStored(s *side) (turn, error) {
	last := served(zoneName(hostedDomains - 5))
	last.signed = true
	srv, err := s.serve(s.writeDomains(), last)
	return func() ([]float64, error) {
		if err := errors.Join(syscall.Kill(srv.pid, syscall.SIGTERM), srv.awaitExit()); err != nil {
			return nil, err
		}
		srv.kill()
		if err := srv.launch(); err != nil {
			return nil, err
		}
		err := srv.finish(last)
		return []float64{ms(srv.cpu()), srv.peak()}, err
	}, err
}

// In these scripts, the administrator works in the side's directory, and the server's checkout is below it.
const (
	cloneForServer = `
git init -qb main .
git add zones geodns.yaml
git commit -qm start
git clone -q --bare . dns.git
git clone -q dns.git checkout`

	pushEdit = "git commit -qam edit && git push -q dns.git main"
)

func (s *side) runGit(script string) error {
	cmd := exec.CommandContext(s.ctx, "sh", "-ec", `git() { command git -c user.name=costs -c user.email=costs@example.org "$@"; };`+script)
	cmd.Dir = s.dir
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("git has failed: %w\n%s", err, out)
	}
	return s.err
}

// pullRecord measures geodns pull, its children and the server, for a commit that changes one record of one domain.
func pullRecord(s *side) (turn, error) {
	srv := &server{side: s, home: filepath.Join(s.dir, "checkout"), address: newAddress()}
	s.write(filepath.Join(s.dir, "geodns.yaml"), fmt.Sprintf("listen: [%q]\nzones: zones\ncontrol: control\nprobe-allow: [127.0.0.0/8]\n%s%s",
		srv.address, noHTTP, s.writeDomains()))
	edit := 0
	change := func() question {
		edit++
		q := question{name: "new." + zoneName(1), address: fmt.Sprintf("192.0.2.%d", edit)}
		s.write(s.zoneFile(zoneName(1)), zoneHead+"new A "+q.address+"\n")
		return q
	}
	first := change()
	if err := s.runGit(cloneForServer); err != nil {
		return nil, err
	}
	s.atEnd(srv.stop)
	if err := srv.launch(); err != nil {
		return nil, err
	}
	pull := func() ([]float64, error) {
		changed, cmd := change(), srv.prepareCommand("pull")
		if err := s.runGit(pushEdit); err != nil {
			return nil, err
		}
		used, err := srv.cost(func() error {
			if out, err := cmd.CombinedOutput(); err != nil {
				return fmt.Errorf("geodns pull: %w\n%s", err, out)
			}
			return srv.awaitAnswer(changed)
		})
		if err != nil {
			return nil, err
		}
		return []float64{ms(used + cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime())}, nil
	}
	if err := srv.finish(first); err != nil {
		return nil, err
	}
	_, err := pull() // a server in service has pulled before
	return pull, err
}

// reloadPeak measures the peak memory of a server that starts with many steered names, and reloads their zone five times.
func reloadPeak(s *side) (turn, error) {
	const reloads = 5
	text := zoneHead + s.checkedSites() + repeat(steeredNames, func(i int) string { return failoverName(fmt.Sprint("steered", i), i, "check=up") })
	return func() ([]float64, error) {
		s.writeZones(1, text)
		srv, err := s.serve(withStore+"watch: off\n", served(mainZone))
		if err != nil {
			return nil, err
		}
		defer srv.stop()
		for i := range reloads {
			changed := question{name: "new." + mainZone, address: fmt.Sprint("192.0.2.", 1+i)}
			s.writeZones(1, text+"new A "+changed.address+"\n")
			if err := errors.Join(s.err, syscall.Kill(srv.pid, syscall.SIGHUP)); err != nil {
				return nil, err
			}
			if err := srv.finish(changed); err != nil {
				return nil, err
			}
		}
		return []float64{srv.peak()}, nil
	}, s.err
}
