package osfile

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
)

// cp truncates the file that it overwrites.
func TestViewSurvivesTruncation(t *testing.T) {
	f, err := os.Create(filepath.Join(t.TempDir(), "file"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	size, _ := f.Write(bytes.Repeat([]byte("x"), 1<<18))
	var counts []int
	err = View(f, size, func(content []byte) {
		counts = append(counts, bytes.Count(content, []byte("x")))
		_ = f.Truncate(0)
		counts = append(counts, bytes.Count(content, []byte("x")))
	})
	if err == nil || len(counts) != 1 || counts[0] != 1<<18 {
		t.Errorf("counted %v octets, with the error %v; want all of them once, and then an error", counts, err)
	}
}
