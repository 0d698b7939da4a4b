package cli

import (
	"os"
	"path/filepath"
	"testing"
)

func TestQueriesIncludeRotatedFiles(t *testing.T) {
	const line = "192.0.2.1 www.example A\n"
	for _, tt := range []struct {
		files       map[string]string
		lines       uint64
		gaps, fatal int
	}{
		{map[string]string{"q": line, "q.1": line, "q.20261120T120000.000000000Z": line, "q.txt": line}, 3, 0, 0},
		{map[string]string{"q": "", "q.1": line}, 1, 0, 0},
		{map[string]string{"q.1": line}, 1, 0, 0},
		{map[string]string{"q": line, "q.1": line + "nonsense\n"}, 2, 1, 0},
		{map[string]string{"q": line, "q.2.gz": "\x1f\x8b\x08 damaged"}, 1, 1, 0},
		{map[string]string{"q": line + "nonsense\n", "q.1": line}, 2, 1, 1},
	} {
		dir := t.TempDir()
		for name, text := range tt.files {
			if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		log, err := ReadQueries(nil, filepath.Join(dir, "q"), nil)
		if err != nil || log.Lines != tt.lines || len(log.Gaps) != tt.gaps || len(log.Gaps.Fatal()) != tt.fatal {
			t.Errorf("%q: got %+v, %v; want %d queries and %d gaps, %d of them fatal", tt.files, log, err, tt.lines, tt.gaps, tt.fatal)
		}
	}
}
