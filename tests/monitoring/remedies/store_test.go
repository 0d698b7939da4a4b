package remedies

import (
	"fmt"
	"strings"

	"geodns/internal/base/problem"
)

// unprivileged starts a program for which the modes of files count, although it runs as root.
var unprivileged = []string{"setpriv", "--bounding-set=-dac_override,-dac_read_search"}

var storeCases = []remedy{
	{code: problem.StoreOpenFailed, quick: true, play: func(l *lab) {
		s := l.server(acceptsUpdates)
		s.Launcher = unprivileged
		s.sh("touch state/geodns.db; chmod 0 state/geodns.db")
		r := s.start().reports()
		r.says("failover choices in it are not applied")
		r.says(`set "store" to another path, then restart the server`)
		s.restart("store: state/other.db")
	}},
	{code: problem.StoreReadOnly, play: func(l *lab) {
		s := l.server()
		s.Launcher = unprivileged
		s.start().Stop()
		s.sh("chmod a-w state/geodns.db")
		s.start().reports().says("make the store file writable and restart the server")
		s.sh("chmod u+w state/geodns.db")
		s.restart()
	}},
	{code: problem.StoreRebuilt, play: func(l *lab) {
		s := l.server()
		s.start().Stop()
		s.sh("dd if=/dev/zero of=state/geodns.db bs=4096 count=2 conv=notrunc")
		s.start().reports().says("restart")
		s.restart()
	}},
	{code: problem.StoreFailed, play: func(l *lab) {
		s := l.server().start()
		free := s.FailWrites()
		_, _ = s.zone("new A 192.0.2.1").try("geodns reload")
		s.reports().says("disk")
		free()
	}},
	{code: problem.StoreRefusesChanges, play: func(l *lab) {
		s := l.server(acceptsUpdates).start()
		l.must(s.add("first A 192.0.2.1"))
		free := s.FailWrites()
		_ = s.add("second A 192.0.2.2")
		s.reports().says("free some space and try again")
		free()
		l.must(s.add("second A 192.0.2.2"))
	}},
	{code: problem.StoreLosesState, play: func(l *lab) {
		s := l.server().zone(twoSites...).start()
		free := s.FailWrites()
		_, _ = s.try("geodns drain site1")
		s.reports().says("disk")
		free()
	}},
	{code: problem.DiskNearlyFull, quick: true, play: func(l *lab) {
		s := l.server()
		fill := s.UseSmallDisk("state")
		s.start()
		free := fill()
		s.reports().says("free some space")
		free()
	}},
	{code: problem.DiskNearlyFull, variant: "inodes", play: func(l *lab) {
		s := l.server()
		s.UseSmallDisk("state")
		s.start()
		inside := fmt.Sprintf("nsenter -t %d -m ", s.Pid())
		s.sh(inside + "mount -o remount,nr_inodes=100 $PWD/state")
		s.sh(inside + "touch $(seq -f $PWD/state/filler%g 100) || true")
		s.reports().says("inodes")
		s.sh(inside + "find $PWD/state -name 'filler*' -delete")
	}},
	{code: problem.DiskNearlyFull, variant: "checkout", play: func(l *lab) {
		s := l.server()
		s.sh("git init -q zones; git -C zones remote add origin ../dns.git")
		fill := s.UseSmallDisk("zones")
		s.start()
		free := fill()
		s.reports().says("geodns pull may fail")
		free()
	}},
	{code: problem.UpdatesLost, quick: true, play: func(l *lab) {
		s := l.server(acceptsUpdates).start()
		l.must(s.add("first A 192.0.2.1"))
		s.loseUpdate()
		r := s.start().reports()
		r.run("geodns zone restore")
		r.says("repeat the command without --dry-run")
		s.sh(strings.TrimSuffix(r.problem.Command, " --dry-run"))
		s.reportsOther(problem.StoreRebuilt).says("restart")
		s.restart()
	}},
}

// loseUpdate stops the server, and leaves a store whose last update is unreadable.
func (s *server) loseUpdate() {
	s.lab.Helper()
	s.lab.must(s.add("note TXT damaged"))
	s.damageUpdate()
}

func (s *server) damageUpdate() {
	s.lab.Helper()
	s.Stop()
	s.sh("LC_ALL=C sed -i s/damaged/damageD/g state/geodns.db")
}
