package admin

import (
	"fmt"
	"io"
	"os"
)

// CopyStore implements control.LocalCommands.
func (ad *Admin) CopyStore(path string, open func(size int64) io.Writer) error {
	if ad.Store.DB == nil {
		return ad.Store.Writable()
	}
	own, _ := os.Stat(ad.Settings.Start.Store)
	if wanted, _ := os.Stat(path); !os.SameFile(own, wanted) {
		return fmt.Errorf("%s is not the store that this server has open; specify the server's configuration with --config", path)
	}
	ad.Publisher.Storage.Flush()
	ad.Conditions.Save()
	return ad.Store.DB.Copy(open)
}
