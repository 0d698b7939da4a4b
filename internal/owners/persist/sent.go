package persist

import (
	"encoding/json"
	"io/fs"
	"os"

	"geodns/internal/base/atomicfile"
	"geodns/internal/base/osfile"
)

// sentFile lies beside the store, and holds what the secondaries were sent before a clean stop. It is complete only while
// the store's file is untouched. A crash, a restore or a run of another release changes that file's inode or its ctime.
type sentFile struct {
	Inode uint64          `json:"inode"`
	Ctime int64           `json:"ctime"`
	Zones json.RawMessage `json:"zones"`
}

func (st *Store) sentPath() string { return st.Settings.Start.Store + ".sent" }

// KeepSent makes Close save the result of encode. It returns what was last saved, or nil. complete is true if Close
// has saved that, and the store is untouched since.
func (st *Store) KeepSent(encode func() json.RawMessage) (zones json.RawMessage, complete bool) {
	if st.DB == nil {
		return nil, false
	}
	st.encodeSent = encode
	text, err := os.ReadFile(st.sentPath())
	var f sentFile
	if err != nil || json.Unmarshal(text, &f) != nil || st.found == nil {
		return nil, false
	}
	id := osfile.ID(st.found)
	return f.Zones, f.Inode == id.Inode && f.Ctime == id.Ctime && !st.DB.Rebuilt()
}

// SaveSentEarly saves what KeepSent is to return after a crash. zones may be nil.
func (st *Store) SaveSentEarly(zones json.RawMessage) error {
	st.savingSent.Lock()
	defer st.savingSent.Unlock()
	if st.encodeSent == nil {
		return nil // there is no store, or it belongs to the next process
	}
	return st.writeSent(zones, false)
}

// saveSent must follow the last write to the store.
func (st *Store) saveSent() error {
	st.savingSent.Lock()
	defer st.savingSent.Unlock()
	if st.encodeSent == nil {
		return nil
	}
	zones := st.encodeSent()
	st.encodeSent = nil
	return st.writeSent(zones, true)
}

func (st *Store) writeSent(zones json.RawMessage, complete bool) error {
	if zones == nil {
		_ = os.Remove(st.sentPath()) // an old file causes at most a needless warning
		return nil
	}
	info, err := os.Stat(st.Settings.Start.Store)
	if err != nil {
		return err
	}
	f := sentFile{Zones: zones}
	if complete {
		id := osfile.ID(info)
		f.Inode, f.Ctime = id.Inode, id.Ctime
	}
	text, err := json.Marshal(f)
	if err != nil {
		return err
	}
	return atomicfile.Replace(st.sentPath(), info, atomicfile.Bytes(text))
}

// Copied reports whether the store's file seems to come from a backup. Not every way to restore leaves that trace.
func (st *Store) Copied() bool { return st.found != nil && keepsOlderTime(st.found) }

// keepsOlderTime reports whether a file was changed after its last write, as by tar, rsync -a or cp -a.
func keepsOlderTime(info fs.FileInfo) bool { return osfile.ID(info).Ctime > info.ModTime().UnixNano() }
