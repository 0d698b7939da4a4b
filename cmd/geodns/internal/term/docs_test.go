package term

import (
	"os"
	"path/filepath"
	"testing"
	"testing/fstest"
)

func TestDocsBeside(t *testing.T) {
	const usual, copied = "share/doc/geodns/docs", "share/geodns/manual/docs"
	for _, test := range []struct {
		name  string
		files fstest.MapFS
		want  string
	}{
		{"make install", fstest.MapFS{usual + "/README.md": {}}, usual},
		{"a package", fstest.MapFS{usual + "/README.md": {}, copied + "/README.md": {}}, usual},
		{"a minimal image", fstest.MapFS{usual: {Mode: os.ModeDir}, copied + "/README.md": {}}, copied},
		{"go install", fstest.MapFS{}, packagedDocs},
	} {
		prefix, want := t.TempDir(), test.want
		if err := os.CopyFS(prefix, test.files); err != nil {
			t.Fatal(err)
		}
		if want != packagedDocs {
			want = filepath.Join(prefix, want)
		}
		if got := docsBeside(filepath.Join(prefix, "bin/geodns")); got != want {
			t.Errorf("after %s, the manual is in %s, want %s", test.name, got, want)
		}
	}
}
