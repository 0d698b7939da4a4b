package admin

import (
	"context"
	"fmt"
	"io"
	"os"

	"geodns/internal/change/publish"
	"geodns/internal/control"
	"geodns/internal/service/persist"
	"geodns/internal/service/settings"
	"geodns/internal/status/notification"
	"geodns/internal/steer/conditions"
)

// localCommands implements control.LocalCommands.
type localCommands struct {
	Settings      *settings.Current
	Conditions    *conditions.SnapshotKeeper
	Publisher     *publish.Publisher
	Store         *persist.Store
	Notifications *notification.Sender
}

// CopyStore implements control.LocalCommands.
func (lc *localCommands) CopyStore(path string, open func(size int64) io.Writer) error {
	if !lc.Store.Durable() {
		return lc.Store.Writable()
	}
	own, _ := os.Stat(lc.Settings.Start.Store)
	if wanted, _ := os.Stat(path); !os.SameFile(own, wanted) {
		return fmt.Errorf("%s is not the store that this server has open; specify the server's configuration with --config", path)
	}
	lc.Publisher.Storage.Flush()
	lc.Conditions.Save()
	return lc.Store.DB.Copy(open)
}

// TestNotifications implements control.LocalCommands.
func (lc *localCommands) TestNotifications(ctx context.Context, o control.NotificationTest) ([]control.Delivery, error) {
	return lc.Notifications.Test(ctx, o)
}
