package builtinetcd

import (
	"net/netip"
	"os"
	"path/filepath"
	"strings"

	"geodns/internal/base/atomicfile"
	"geodns/internal/base/storelayout"
)

// disk is the directory of the built-in etcd. Later releases read it:
//
//	token                 the cluster that this server uses
//	data-TOKEN-ADDRESS/   etcd's data as the member of that cluster at that fleet address, and its certificates
type disk struct {
	dir   string
	saved string // the token in the file
	kept  string // the last argument of removeData
}

const dataPrefix = "data-"

func (d *disk) loadToken() string {
	text, _ := os.ReadFile(filepath.Join(d.dir, storelayout.EtcdTokenName))
	if token := strings.TrimSpace(string(text)); validToken(token) {
		d.saved = token
	}
	return d.saved
}

func (d *disk) saveToken(token string) error {
	file := filepath.Join(d.dir, storelayout.EtcdTokenName)
	if _, err := os.Stat(file); err == nil && token == d.saved {
		return nil
	}
	if err := os.MkdirAll(d.dir, 0o700); err != nil {
		return err
	}
	if err := atomicfile.Secret(file, atomicfile.Bytes([]byte(token+"\n"))); err != nil {
		return err
	}
	d.saved = token
	return nil
}

func (d *disk) dataDir(token string, own netip.AddrPort) string {
	return filepath.Join(d.dir, dataPrefix+token+"-"+own.String())
}

// removeData deletes all data but the directory keep. What cannot be deleted only takes up space, or fails to start.
func (d *disk) removeData(keep string) {
	if keep != "" && keep == d.kept {
		return
	}
	d.kept = keep
	entries, _ := os.ReadDir(d.dir)
	for _, e := range entries {
		if path := filepath.Join(d.dir, e.Name()); strings.HasPrefix(e.Name(), dataPrefix) && path != keep {
			_ = os.RemoveAll(path)
		}
	}
}

// hasLog reports whether etcd has run in a directory. As in etcd, only the write-ahead log counts.
func hasLog(data string) bool {
	entries, _ := os.ReadDir(filepath.Join(data, "member", "wal"))
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), ".wal") {
			return true
		}
	}
	return false
}
