//go:build linux

package cli

import (
	"cmp"
	"fmt"
	"os/user"
	"strconv"
	"syscall"

	"github.com/spf13/cobra"
)

// AddUserFlag lets root run cmd as the service's user. Unlike runuser, it runs no program after the
// switch, so the kernel keeps that user's other processes from taking this one over, along with
// root's terminal.
func AddUserFlag(cmd *cobra.Command) {
	name := cmd.Flags().String("user", "", "if run as root, switch to this `USER`, who should be the server's user (usually geodns)")
	cmd.PreRunE = func(*cobra.Command, []string) error {
		if *name == "" {
			return nil
		}
		if err := switchUser(*name); err != nil {
			return fmt.Errorf("cannot switch to user %s: %w; check the name, and run the command as root", *name, err)
		}
		return nil
	}
}

// UserIDs returns a user's ID, followed by its group IDs, the primary one first.
func UserIDs(name string) ([]int, error) {
	u, err := user.Lookup(name)
	if err != nil {
		return nil, err
	}
	groups, err := u.GroupIds()
	if err != nil {
		return nil, err
	}
	var ids []int
	for _, text := range append([]string{u.Uid, u.Gid}, groups...) {
		id, err := strconv.Atoi(text)
		if err != nil {
			return nil, err
		}
		ids = append(ids, id)
	}
	return ids, nil
}

func switchUser(name string) error {
	ids, err := UserIDs(name)
	if err != nil || syscall.Geteuid() == ids[0] {
		return err
	}
	return cmp.Or(syscall.Setgroups(ids[1:]), syscall.Setgid(ids[1]), syscall.Setuid(ids[0]))
}
