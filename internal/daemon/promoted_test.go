package daemon

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"geodns/internal/control"
	"geodns/internal/dns/lineage"
	"geodns/internal/dns/zonefile"
)

// A promoted secondary (see docs/unlisted.md) keeps serving its zone if it starts before the
// zones directory is mounted. Its file counts as missing, although the stored version came from a
// transfer.
func TestPromotedSecondaryWithLateMount(t *testing.T) {
	x := newStage(t, startInProcess)
	defer x.close()
	x.start()
	z := x.zones["copied"]
	x.awaitCopy(z)
	var text strings.Builder
	if err := x.control().Export(x.ctx, z.name, control.ExportRequest{}, &text); err != nil {
		t.Fatal(err)
	}
	z.copied = false
	x.configure()
	x.write(filepath.Join(x.dir, "zones", z.fileName()), text.String())
	x.reload()
	if x.transfer(z.name) == nil {
		t.Fatal("it is not served from its file")
	}
	x.server.stop()
	zones := filepath.Join(x.dir, "zones")
	if err := os.Rename(zones, zones+".away"); err != nil {
		t.Fatal(err)
	}
	if err := os.Mkdir(zones, 0o755); err != nil {
		t.Fatal(err)
	}
	x.start()
	for _, name := range []string{"plain.test.", z.name} {
		if len(x.transfer(name)) == 0 {
			t.Errorf("%s is not served", name)
		}
	}
}

// Regression: in fleet.servers, the first stamp of a promoted secondary zone did not name its file, so the next restart
// raised the serial.
func TestPromotedSecondaryKeepsSerial(t *testing.T) {
	for _, how := range []string{"reload", "restart"} {
		for _, strict := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, strict=%t", how, strict), func(t *testing.T) { promoteAndRestart(t, how, strict) })
		}
	}
}

func promoteAndRestart(t *testing.T, how string, strict bool) {
	x := newStage(t, startInProcess)
	defer x.close()
	x.start()
	z := x.zones["copied"]
	x.awaitCopy(z)
	x.switchList(z, 0)
	server, apex := x.server.(*inProcess), zonefile.Apex(z.name)
	// stampedSerial waits until the server has read the files as the primary, and has stamped the zone.
	stampedSerial := func() uint32 {
		x.await("the server accepts changes", server.d.member.Writing)
		x.reload()
		x.await("the zone has a stamp", func() bool { return lineage.Of(server.d.Publisher.Serving(apex)).Term != 0 })
		if x.problem != "" {
			t.Fatalf("an act failed: %s\n%s", x.problem, server.said())
		}
		return server.d.Publisher.Serving(apex).Serial()
	}
	want := server.d.Publisher.Serving(apex).Serial() + 1

	var text strings.Builder
	if err := x.control().Export(x.ctx, z.name, control.ExportRequest{}, &text); err != nil {
		t.Fatal(err)
	}
	x.write(filepath.Join(x.dir, "zones", z.fileName()), text.String())
	z.copied, z.strict = false, strict
	x.configure()
	if how == "restart" {
		server.stop()
		x.start()
	}
	if got := stampedSerial(); got != want {
		t.Errorf("after the promotion, the serial is %d, want %d", got, want)
	}
	server.stop()
	x.start()
	if got := stampedSerial(); got != want {
		t.Errorf("after the next restart, the serial is %d, want %d", got, want)
	}
}
