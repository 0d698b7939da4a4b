package keys

import (
	"os"
	"path/filepath"
	"testing"

	"geodns/internal/control"
)

// A pattern such as backup/* matches all three files of an exported key.
func TestExportedFilesCanBeImported(t *testing.T) {
	dir := t.TempDir()
	const name = "Ka.example.+013+00001"
	exported := []control.KeyFile{{Name: name + ".private", Text: "private"}, {Name: name + ".key", Text: "public", BINDState: "new"}}
	state := filepath.Join(dir, name+".state")
	if err := os.WriteFile(state, []byte("advanced by BIND"), 0o600); err != nil {
		t.Fatal(err)
	}
	paths, err := writeKeyFiles(dir, exported)
	if text, _ := os.ReadFile(state); err != nil || len(paths) != 3 || string(text) != "advanced by BIND" {
		t.Fatalf("the export wrote %q (%v) and left the state %q, want three files and the state unchanged", paths, err, text)
	}
	for flag, read := range map[string]func([]string) (map[string][]control.KeyFile, error){"without": readKeyFiles, "with": readAnyFiles} {
		groups, err := read(paths)
		if files := append(groups[""], groups["ka.example."]...); err != nil || len(files) != 2 {
			t.Errorf("%s --zone, import reads %+v (%v), want the .key and the .private file", flag, files, err)
		}
	}
}
