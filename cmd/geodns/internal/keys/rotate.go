package keys

import (
	"github.com/spf13/cobra"

	"geodns/cmd/geodns/internal/cli"
	"geodns/cmd/geodns/internal/term"
	"geodns/internal/base/humanize"
	"geodns/internal/base/lists"
	"geodns/internal/tools/rekey"
	"geodns/internal/tools/starter"
)

func newFleetRotate() *cobra.Command {
	var job rekey.Job
	var step rekey.Step
	cmd := &cobra.Command{
		Use:   "rotate",
		Short: "Replace the fleet's key, in your clone and on the servers",
		Long: `Run this twice in your clone, and commit and push after each run. The first run adds a new
key to fleet.key, and prints its deploy key. The second run installs the new key on each
server of fleet.servers with ssh, and removes the old key. Both seal the .age files again.

After a failure or an interruption, run it again. See docs/secrets.md#replace-the-fleets-key.`,
		Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			if err := starter.RefuseJoined("."); err != nil {
				return err
			}
			w := term.NewPrinter(cmd.OutOrStdout())
			job.Installed = func(server string, step rekey.Step) { w.Printf("%s %s.\n", server, describeRotationStep(step)) }
			var result rekey.Result
			byHand := cmd.Flags().Changed("step")
			switch {
			case !byHand:
				result, err = job.Run(cmd.Context())
			case step < rekey.Accept || step > rekey.Retire:
				return cli.Usagef("--step must be 1, 2 or 3")
			case cmd.Flags().Changed("login") || cmd.Flags().Changed("without"):
				return cli.Usagef("--step contacts no server, so it cannot be combined with --login or --without")
			default:
				result, err = rekey.TakeStep(step)
			}
			if err != nil {
				return err
			}
			cli.WarnOfEach(cmd, append(result.Warnings, lists.Map(result.Unopened, error.Error)...))
			printRotation(w, &result, byHand)
			return w.Err
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&job.Login, "login", "root", "log in to the servers as this `USER`. Any user but root needs sudo without a password")
	flags.StringSliceVar(&job.Without, "without", nil,
		"do not give the new key to the lost or stolen servers with these comma-separated `NAMES`. The second run remembers them")
	flags.IntVar((*int)(&step), "step", 0,
		"contact no server, and take only the step with this `NUMBER` in your clone: 1 adds a new key, 2 uses it, and 3 removes the old key. "+
			"Install fleet.key on every server after each step")
	return cmd
}

func describeRotationStep(step rekey.Step) string {
	return map[rekey.Step]string{
		rekey.Accept: "accepts the new key", rekey.Use: "uses the new key", rekey.Retire: "refuses the old key",
	}[step]
}

// printRotation says what is left for a person to do.
func printRotation(w *term.Printer, r *rekey.Result, byHand bool) {
	if r.Step == rekey.Retire {
		w.Printf("fleet.key now has only the new key. To finish:\n")
	} else {
		w.Printf("fleet.key has a new key, and the old key is still valid. To continue:\n")
	}
	if r.Step == rekey.Accept {
		w.Printf("- Unless the servers pull with a token, give this deploy key read-only access to the repository:\n  %s\n", r.DeployKey)
	}
	if r.Step != rekey.Use || len(r.Resealed) > 0 {
		w.Printf("- Commit and push the changes.\n")
	}
	if byHand {
		w.Printf("- On every server, pull, install fleet.key, and reload.\n")
	}
	switch {
	case r.Step == rekey.Retire:
		printRetirement(w, r)
	case byHand:
		w.Printf("- Run geodns fleet rotate --step %d.\n", int(r.Step+1))
	default:
		w.Printf("- Run this command again.\n")
	}
}

func printRetirement(w *term.Printer, r *rekey.Result) {
	w.Printf("- Revoke every geodns-deploy key of the repository except this one:\n  %s\n", r.DeployKey)
	w.Printf("- Save fleet.key in your password manager. Colleagues who have the old key need the new one.\n")
	w.Printf("- Make a new backup, because restoring an older one would bring back the old key.\n")
	if len(r.Without) > 0 {
		w.Printf("- Rebuild or retire %s, which did not get the new key.\n", humanize.Join(r.Without, "and"))
	}
	if len(r.Sealed) > 0 {
		w.Printf("- If the old key was stolen, replace these secrets, because it still opens them in git's history:\n")
	}
	for _, file := range r.Sealed {
		w.Printf("  %s\n", file)
	}
}
