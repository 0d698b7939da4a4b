package pages

import (
	"bytes"
	"net"
	"os"
	"path/filepath"
	"testing"

	"github.com/maxmind/mmdbwriter"
	"github.com/maxmind/mmdbwriter/mmdbtype"

	"geodns/tests/harness/terminal"
)

// Some databases name a subdivision without giving its code.
func TestSubdivisionIsFoundByName(t *testing.T) {
	term := terminal.WithBinary(t, target)()
	w, err := mmdbwriter.New(mmdbwriter.Options{})
	must(t, err)
	record := mmdbtype.Map{"country_code": mmdbtype.String("US"), "state1": mmdbtype.String("California")}
	must(t, w.InsertRange(net.IPv4(11, 0, 0, 0), net.IPv4(11, 0, 0, 255), record))
	var file bytes.Buffer
	_, err = w.WriteTo(&file)
	must(t, err)
	database := filepath.Join(t.TempDir(), "names.mmdb")
	must(t, os.WriteFile(database, file.Bytes(), 0o644))

	term.Expect("mkdir zones; echo 'geo: {database: "+database+"}' > geodns.yaml", "")
	term.Expect("bin/geodns geo lookup --config geodns.yaml 11.0.0.1 | grep -ow CA", "CA")
}
