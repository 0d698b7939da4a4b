package primarybyetcd

import (
	"strings"
	"testing"

	"geodns/tests/harness"
	"geodns/tests/harness/suite"
)

// The files of geodns init, unchanged: a push and a relayed command take effect, also after a takeover.
func TestFleetOfTheGuide(t *testing.T) {
	suite.Extra.Only(t) // TestNewFleet stays
	t.Parallel()
	f := harness.NewFleet(t, target, origin)
	f.ServeWeb(f.Web[0])
	f.ServeWeb(f.Web[1])
	f.AllowUpdates(keyName, secret)
	f.UsePackagePaths()
	first := f.Start()
	f.AwaitAnswer("www", strings.Join(f.Web, " "))
	f.Clone.Append(f.ZoneFile, "new A 192.0.2.7")
	f.Push()
	f.Pull()
	f.AwaitAnswer("new", "192.0.2.7")
	first.Kill()
	f.AwaitPrimary()
	first.Start()
	f.AwaitProtected()
	if _, err := first.Login("geodns drain " + f.Web[0]); err != nil {
		t.Fatal(err)
	}
	f.AwaitAnswer("www", f.Web[1])
	first.Restart()
}
