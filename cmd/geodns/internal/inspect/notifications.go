package inspect

import (
	"cmp"
	"errors"
	"slices"

	"github.com/spf13/cobra"

	"geodns/cmd/geodns/internal/cli"
	"geodns/cmd/geodns/internal/term"
	"geodns/internal/control"
)

// NewNotifications returns the command geodns notifications.
func NewNotifications() *cobra.Command {
	var r cli.Remote
	var o control.NotificationTest
	test := &cobra.Command{
		Use:   "test",
		Short: "Send a test message to each webhook or command in the setting notifications.receivers",
		Long: `Test makes the running server send a message to each entry of notifications.receivers, and exits
with 1 if any fails. Run it on every server, since any of them may have to report an incident.

A receiver with the level warning or critical gets the message only with --critical.`,
		Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			list, err := r.Server.TestNotifications(cmd.Context(), o)
			err = r.Show(cmd, list, err, func(w *term.Printer) {
				for _, d := range list {
					outcome := cmp.Or(d.Error, "sent")
					if d.Skipped {
						outcome = "skipped because of its level; add --critical to test it"
					}
					w.Printf("%s: %s\n", d.Receiver, outcome)
				}
			})
			if err == nil && slices.ContainsFunc(list, func(d control.Delivery) bool { return d.Error != "" }) {
				return errors.New("not every receiver accepted the message")
			}
			return err
		},
	}
	test.Flags().BoolVar(&o.Critical, "critical", false, "send a critical message, which pages the person on call")
	r.Flags(test, cli.ReadTimeout)
	return cli.NewGroup("notifications", "Check the webhooks and commands that report incidents", test)
}
