package harness

import (
	"bytes"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"testing"

	"github.com/maxmind/mmdbwriter"
	"github.com/maxmind/mmdbwriter/mmdbtype"
)

// TinyGeography returns a line of geodns.yaml that replaces the built-in data with that of WriteTinyDatabase.
func TinyGeography(t testing.TB) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "tiny.mmdb")
	WriteTinyDatabase(t, name)
	return fmt.Sprintf("geo: {database: %q}\n", name)
}

// WriteTinyDatabase writes a geolocation database with one network, which loads much faster than
// the built-in data.
func WriteTinyDatabase(t testing.TB, name string) {
	t.Helper()
	if err := writeTinyDatabase(name); err != nil {
		t.Fatal(err)
	}
}

func writeTinyDatabase(name string) error {
	var file bytes.Buffer
	w, err := mmdbwriter.New(mmdbwriter.Options{})
	if err == nil {
		// With only a country, the server would load the built-in data too.
		place := mmdbtype.Map{"country_code": mmdbtype.String("GB"), "city": mmdbtype.String("Somewhere")}
		err = w.InsertRange(net.IPv4(81, 2, 69, 0), net.IPv4(81, 2, 69, 255), place)
	}
	if err == nil {
		_, err = w.WriteTo(&file)
	}
	if err == nil {
		err = os.WriteFile(name, file.Bytes(), 0o644)
	}
	return err
}
