package keymgr

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"geodns/internal/control"
)

func TestPrivateKeysStayPrivate(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, n *internet) {
		m := n.secure()
		for _, path := range append(m.keyFiles("*"), filepath.Join(m.home, "keys")) {
			if mode := must(os.Stat(path)).Mode(); mode&0o077 != 0 {
				t.Errorf("%s has mode %v", path, mode)
			}
		}
		files := must(m.Export(example))
		_, secret, _ := strings.Cut(files[0].Text, "PrivateKey: ")
		files[0].Text = strings.Replace(files[0].Text, "PrivateKey: ", "PrivateKey: !", 1)
		refusal := errorOf(m.Import(control.ImportRequest{Files: files}))
		must(0, os.Chmod(m.keyFiles("*.private")[0], 0o644))
		contains(t, m.problems(), "chmod 600")
		if shown := refusal.Error() + m.log.String() + string(must(json.Marshal(m.Signings()))); strings.Contains(shown, secret[:20]) {
			t.Errorf("the private key appears in %s", shown)
		}
	})
}
