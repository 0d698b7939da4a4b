//go:build linux

package zones

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"geodns/cmd/geodns/internal/cli"
	"geodns/cmd/geodns/internal/term"
	"geodns/internal/tools/pull"
)

// NewPull returns the command geodns pull.
func NewPull() *cobra.Command {
	var job pull.Job
	var user, output string
	var strict bool
	var every time.Duration
	cmd := &cobra.Command{
		Use:   "pull",
		Short: "Fetch, check and apply the newest git commit",
		Long: `Pull updates the git checkout that contains the zones, and reloads the server. A fault in
the configuration or in a secret rejects the commit. A zone that fails geodns check or
geodns test keeps its last good version, while the other zones are applied. In both cases
the exit code is 1, and geodns status says why. Local edits are never discarded. See
docs/git.md.

Checking the files and reloading the server may each take up to 30 minutes. If you give
--timeout, your value replaces the 30 minutes.

A pull succeeds if the server only holds a change for confirmation, for example because it
deletes too many records. With --strict, the exit code is then 1 too, and also if no server
is running.

In a fleet, only the primary loads and judges zone files. If the primary is lost, a pull on
another member says that the changed zones are not served, and how to get a new primary.
The exit code is then 0, or 1 with --strict.

With --every, the command keeps pulling until SIGTERM or SIGINT, also after a failure. It
prints only what differs from the previous pull. Use it where there is no systemd timer.`,
		Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			if err := cli.CheckOutput(output); err != nil {
				return err
			}
			if job.GitTimeout <= 0 {
				return cli.Usagef("--timeout must be positive")
			}
			job.Timeout = cli.ReloadTimeout // large zones need longer than git's default
			if cmd.Flags().Changed("timeout") {
				job.Timeout = job.GitTimeout
			}
			if job.Config, err = filepath.Abs(job.Config); err != nil {
				return err
			}
			if user != "" {
				if job.User, err = cli.UserIDs(user); err != nil {
					return fmt.Errorf("--user is invalid: %w", err)
				}
			} else {
				job.User = findPackageUser(job.Config)
			}
			if cmd.Flags().Changed("every") {
				if strict || output == "json" {
					return cli.Usagef("--every cannot be combined with --strict or -o json")
				}
				return pullEvery(cmd, every)
			}
			return pullOnce(cmd, &job, output == "json", strict)
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&job.Config, "config", cli.DefaultConfig, "the server's configuration `FILE`")
	cli.AddOutputFlag(cmd, &output)
	flags.BoolVar(&strict, "strict", false, "also fail if the server refuses a zone file or is not running, or if a zone file waits for a lost primary")
	flags.DurationVar(&every, "every", 0, "keep running, and pull again this `DURATION` after each pull, such as 1m (from 1s to 24h)")
	flags.DurationVar(&job.GitTimeout, "timeout", 2*time.Minute,
		"set three time limits to this `DURATION`: the limit for the file check (default: 30m), "+
			"for the server reload (default: 30m), and for each git command")
	flags.StringVar(&user, "user", "",
		"if run as root, check the files as this `USER`. The default user is \"geodns\" for /etc/geodns/geodns.yaml, "+
			"and \"root\" for any other configuration")
	return cmd
}

// findPackageUser returns the IDs with which root checks the files of a package's server, or nil.
func findPackageUser(config string) (ids []int) {
	if os.Geteuid() == 0 && config == cli.DefaultConfig {
		ids, _ = cli.UserIDs("geodns") // only the packages create it
	}
	return ids
}

// LoadPulledFiles lets a new primary load its held files if git proves the checkout current, and reports whether it does.
func LoadPulledFiles(cmd *cobra.Command, config string) bool {
	const gitTimeout = 10 * time.Second // the git server may be lost with the former primary
	job := pull.Job{Config: config, GitTimeout: gitTimeout, Timeout: cli.ReloadTimeout, User: findPackageUser(config)}
	job.Note = func(text string) { term.Notef(cmd.ErrOrStderr(), "%s\n", text) }
	current, err := job.AcceptIfCurrent(cmd.Context())
	if err != nil {
		job.Note("note: " + err.Error())
	}
	return current
}

func pullOnce(cmd *cobra.Command, job *pull.Job, asJSON, strict bool) error {
	notes := []string{}
	job.Note = func(text string) { term.Notef(cmd.OutOrStdout(), "%s\n", text) }
	if asJSON {
		job.Note = func(text string) { notes = append(notes, text) }
	}
	err := job.Run(cmd.Context())
	var fault error
	if errors.As(err, new(pull.FaultError)) {
		fault, err = err, nil
	}
	if needsResult := asJSON || strict; err != nil || !needsResult {
		return cmp.Or(err, fault)
	}
	result, err := job.Result(cmd.Context())
	if caveat := result.Caveat(); strict && caveat != "" {
		job.Note(caveat)
	}
	if err == nil && asJSON {
		result.Notes = notes
		err = term.PrintJSON(cmd.OutOrStdout(), result)
	}
	if err == nil && strict {
		return cmp.Or(fault, result.Refusal())
	}
	return cmp.Or(err, fault)
}

func pullEvery(cmd *cobra.Command, pause time.Duration) error {
	if pause < pull.MinPause || pause > pull.MaxPause {
		return cli.Usagef("--every must be between 1s and 24h, such as 1m")
	}
	once := []string{cli.FindBinary(), "pull"}
	for _, name := range []string{"config", "timeout", "user"} {
		if flag := cmd.Flag(name); flag.Changed {
			once = append(once, "--"+name+"="+flag.Value.String())
		}
	}
	ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	pull.Loop{
		Pause:   pause,
		Command: once,
		Note:    func(text string) { term.Notef(cmd.OutOrStdout(), "%s\n", text) },
		Warn:    func(text string) { term.Notef(cmd.ErrOrStderr(), "%s\n", text) },
	}.Run(ctx)
	return nil
}
