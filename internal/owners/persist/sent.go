package persist

import (
	"encoding/json"
	"io/fs"
	"os"

	"geodns/internal/base/atomicfile"
	"geodns/internal/base/osfile"
)

// sentFile lies beside the store, and holds what the secondaries were sent before a clean stop. It counts only while
// the store's file is untouched. A crash, a restore or a run of another release changes that file's inode or its ctime.
type sentFile struct {
	Inode uint64          `json:"inode"`
	Ctime int64           `json:"ctime"`
	Zones json.RawMessage `json:"zones"`
}

func (st *Store) sentPath() string { return st.Settings.Start.Store + ".sent" }

// KeepSent makes Close save the result of encode. It returns what the last Close saved, or nil if that no longer counts.
func (st *Store) KeepSent(encode func() json.RawMessage) json.RawMessage {
	if st.DB == nil {
		return nil
	}
	st.encodeSent = encode
	text, err := os.ReadFile(st.sentPath())
	var f sentFile
	if err != nil || json.Unmarshal(text, &f) != nil || st.found == nil || st.DB.Rebuilt() {
		return nil
	}
	if id := osfile.ID(st.found); f.Inode != id.Inode || f.Ctime != id.Ctime {
		return nil
	}
	return f.Zones
}

// saveSent must follow the last write to the store.
func (st *Store) saveSent() error {
	if st.encodeSent == nil {
		return nil
	}
	zones := st.encodeSent()
	if zones == nil {
		_ = os.Remove(st.sentPath()) // an old file no longer counts anyway
		return nil
	}
	info, err := os.Stat(st.Settings.Start.Store)
	if err != nil {
		return err
	}
	id := osfile.ID(info)
	text, err := json.Marshal(sentFile{id.Inode, id.Ctime, zones})
	if err != nil {
		return err
	}
	return atomicfile.Replace(st.sentPath(), info, atomicfile.Bytes(text))
}

// Copied reports whether the store's file seems to come from a backup. Not every way to restore leaves that trace.
func (st *Store) Copied() bool { return st.found != nil && keepsOlderTime(st.found) }

// keepsOlderTime reports whether a file was changed after its last write, as by tar, rsync -a or cp -a.
func keepsOlderTime(info fs.FileInfo) bool { return osfile.ID(info).Ctime > info.ModTime().UnixNano() }
