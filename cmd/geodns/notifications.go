package main

import (
	"cmp"
	"errors"
	"slices"

	"github.com/spf13/cobra"

	"geodns/internal/control"
)

func newNotifications() *cobra.Command {
	var r remote
	var o control.NotificationTest
	test := &cobra.Command{
		Use:   "test",
		Short: "Send a test message to each webhook or command in the setting notifications.receivers",
		Long: `Test makes the running server send a message to each entry of notifications.receivers, and exits
with 1 if any fails. Run it on every server, since any of them may have to report an incident.

A receiver with the level warning or critical gets the message only with --critical.`,
		Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			list, err := r.server.TestNotifications(cmd.Context(), o)
			err = r.show(cmd, list, err, func(w *printer) {
				for _, d := range list {
					outcome := cmp.Or(d.Error, "sent")
					if d.Skipped {
						outcome = "skipped because of its level; add --critical to test it"
					}
					w.printf("%s: %s\n", d.Receiver, outcome)
				}
			})
			if err == nil && slices.ContainsFunc(list, func(d control.Delivery) bool { return d.Error != "" }) {
				return errors.New("not every receiver accepted the message")
			}
			return err
		},
	}
	test.Flags().BoolVar(&o.Critical, "critical", false, "send a critical message, which pages the person on call")
	r.flags(test, readTimeout)
	return newGroup("notifications", "Check the webhooks and commands that report incidents", test)
}
