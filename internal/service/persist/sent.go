package persist

import (
	"encoding/json"
	"os"

	"geodns/internal/base/atomicfile"
	"geodns/internal/base/osfile"
	"geodns/internal/base/storelayout"
)

// sentFile lies beside the store, and holds what the secondaries were sent before a clean stop. It is valid only while
// the store's file is untouched. A crash, a restore or a run of another release changes that file's inode or its ctime.
type sentFile struct {
	Inode uint64          `json:"inode"`
	Ctime int64           `json:"ctime"`
	Zones json.RawMessage `json:"zones"`
}

func (st *Store) sentPath() string { return storelayout.Sent.Path(st.Settings.Start.Store) }

// KeepSent makes Close save the result of encode. It returns what Close last saved, or nil unless the store is untouched since.
func (st *Store) KeepSent(encode func() json.RawMessage) (zones json.RawMessage) {
	if !st.Durable() {
		return nil
	}
	st.encodeSent = encode
	text, err := os.ReadFile(st.sentPath())
	var f sentFile
	if err != nil || json.Unmarshal(text, &f) != nil || st.found == nil {
		return nil
	}
	id := osfile.ID(st.found)
	if f.Inode != id.Inode || f.Ctime != id.Ctime || st.DB.Rebuilt() {
		return nil
	}
	return f.Zones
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
	info, err := os.Stat(st.Settings.Start.Store)
	if err != nil {
		return err
	}
	id := osfile.ID(info)
	text, err := json.Marshal(sentFile{Inode: id.Inode, Ctime: id.Ctime, Zones: zones})
	if err != nil {
		return err
	}
	return atomicfile.Replace(st.sentPath(), info, atomicfile.Bytes(text))
}
