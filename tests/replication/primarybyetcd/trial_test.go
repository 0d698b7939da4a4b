package primarybyetcd

import (
	"fmt"
	"strings"
	"testing"

	"geodns/tests/harness"
)

// Two mistyped checks of the same nodes stay on trial through a second typo, a crash of the primary, its takeover and restarts.
func TestMistypedChecksSurviveATakeover(t *testing.T) {
	t.Parallel()
	f := harness.NewFleet(t, target, origin)
	stop := f.ServeWeb(f.Web[0])
	f.ServeWeb(f.Web[1])
	for name, fall := range map[string]string{"shop": "3", "api": "4"} {
		f.Clone.Append(f.ZoneFile, name+" 30 A "+f.Web[0], name+" 30 A "+f.Web[1],
			name+`._steer TXT "v=steer2; empty=192.0.2.99; check=`+name+`"`,
			name+`._check TXT "v=check2; type=tcp; every=1s; fall=`+fall+`; rise=2; port=80"`)
	}
	first := f.Start()
	awaitOnAll := func(text string) {
		t.Helper()
		for _, m := range f.Running() {
			var status string
			harness.Await(t, m.Name+" reports "+text, func() bool {
				status, _ = m.Run("status", "-o", "json")
				return strings.Contains(status, text)
			}, func() string { return status })
		}
	}
	awaitTrials := func(port string) {
		t.Helper()
		for _, name := range []string{"shop", "api"} {
			awaitOnAll(fmt.Sprintf("edited check %s in %s. (port=%s, was port=80)", name, f.Zone, port))
			f.AwaitAnswer(name, strings.Join(f.Web, " "))
		}
	}
	edit := func(from, to string) {
		f.Clone.Write(f.ZoneFile, strings.ReplaceAll(f.Clone.Read(f.ZoneFile), "rise=2; port="+from, "rise=2; port="+to))
		f.Push()
		f.Pull()
		awaitTrials(to)
	}
	for _, m := range f.Members {
		m.AwaitLog("node-health-changed")
	}
	edit("80", "81")
	first.Kill()
	f.AwaitPrimary()
	awaitTrials("81")
	first.Start()
	f.AwaitProtected()
	edit("81", "82")
	for _, m := range f.Members {
		m.Restart()
	}
	awaitTrials("82")
	stop()
	f.AwaitAnswer("shop", f.Web[1])
}
