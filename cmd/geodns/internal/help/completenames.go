package help

import (
	"context"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"geodns/cmd/geodns/internal/cli"
	"geodns/internal/base/lists"
	"geodns/internal/control"
)

// completionTimeout limits how long a server can block the user's shell.
const completionTimeout = 3 * time.Second

// plainWord matches the names that are safe to offer. Zones can come from other people, and bash expands what it is offered.
var plainWord = regexp.MustCompile(`^\w[\w./:-]*$`)

// nameLister asks a running server for the names of one kind.
type nameLister func(context.Context, *control.Client) ([]string, error)

// AddNameCompletion makes the shell offer the running server's names for cmd and its subcommands.
func AddNameCompletion(cmd *cobra.Command) {
	switch path := strings.TrimPrefix(cmd.CommandPath(), "geodns "); {
	case cmd.HasSubCommands():
		for _, sub := range cmd.Commands() {
			AddNameCompletion(sub)
		}
	case path == "drain", path == "history":
		cmd.ValidArgsFunction = completeFirst(listPlaces("site", "node"), cobra.NoFileCompletions)
	case path == "undrain":
		cmd.ValidArgsFunction = completeFirst(listDrains, cobra.NoFileCompletions)
	case path == "failback":
		cmd.ValidArgsFunction = completeFirst(listFailovers, cobra.NoFileCompletions)
	case path == "explain":
		cmd.ValidArgsFunction = completeFirst(listSteeredNames, cobra.NoFileCompletions)
	case path == "drill plan":
		cmd.ValidArgsFunction = completeNames(listSteeredNames)
	case path == "zone status", path == "dnssec status":
		cmd.ValidArgsFunction = completeNames(listZones)
	case path == "dnssec import": // takes files
	case path == "dnssec export":
		cmd.ValidArgsFunction = completeFirst(listZones, cobra.FixedCompletions(nil, cobra.ShellCompDirectiveFilterDirs))
	case strings.HasPrefix(path, "zone "), strings.HasPrefix(path, "dnssec "):
		cmd.ValidArgsFunction = completeFirst(listZones, cobra.NoFileCompletions)
	}
	// These fail only for a command without the flag.
	_ = cmd.RegisterFlagCompletionFunc("zone", completeNames(listZones))
	_ = cmd.RegisterFlagCompletionFunc("lose", completeNames(listPlaces("site")))
}

// completeFirst offers names for the first argument, and leaves the other arguments to rest.
func completeFirst(list nameLister, rest cobra.CompletionFunc) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
		if len(args) > 0 {
			return rest(cmd, args, typed)
		}
		return completeNames(list)(cmd, args, typed)
	}
}

// completeNames offers the names that begin with what the user has typed.
func completeNames(list nameLister) cobra.CompletionFunc {
	return func(cmd *cobra.Command, _ []string, typed string) (offers []string, _ cobra.ShellCompDirective) {
		names, _ := fetchNames(cmd, list) // the command itself will report the error
		for _, name := range names {
			name = strings.TrimSuffix(name, ".")
			if strings.HasPrefix(name, typed) && plainWord.MatchString(name) {
				offers = append(offers, name)
			}
		}
		slices.Sort(offers)
		return slices.Compact(offers), cobra.ShellCompDirectiveNoFileComp
	}
}

// fetchNames asks the server that the flags typed so far select.
func fetchNames(cmd *cobra.Command, list nameLister) ([]string, error) {
	flags := cmd.Flags()
	r := cli.Remote{Config: cli.DefaultConfig, Output: "text"}
	if flags.Changed("config") {
		r.Config = typedPath(cmd, "config")
	}
	r.Socket = typedPath(cmd, "socket")
	r.TokenFile = typedPath(cmd, "token-file")
	r.CAFile = typedPath(cmd, "ca-file")
	r.Servers, _ = flags.GetStringSlice("server") // not every command has it
	server, err := r.Client(cmd, completionTimeout)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(context.Background(), completionTimeout)
	defer cancel()
	return list(ctx, server)
}

// typedPath returns the value of a flag, or "" if the command has no such flag.
func typedPath(cmd *cobra.Command, flag string) string {
	path, _ := cmd.Flags().GetString(flag)
	return path
}

func listZones(ctx context.Context, server *control.Client) ([]string, error) {
	zones, err := server.Zones(ctx)
	return lists.Map(zones, func(z control.Zone) string { return z.Name }), err
}

func listPlaces(kinds ...string) nameLister {
	return func(ctx context.Context, server *control.Client) (names []string, err error) {
		s, err := server.Status(ctx, true)
		for _, p := range s.Nodes.Places {
			if slices.Contains(kinds, p.Kind) {
				names = append(names, p.Name)
			}
		}
		return names, err
	}
}

func listDrains(ctx context.Context, server *control.Client) ([]string, error) {
	s, err := server.Status(ctx, true)
	return lists.Map(s.Nodes.Drains, func(d control.Drain) string { return d.Name }), err
}

func listFailovers(ctx context.Context, server *control.Client) ([]string, error) {
	s, err := server.Status(ctx, true)
	return lists.Map(s.Nodes.Sides, func(f control.FailoverState) string { return f.Name }), err
}

func listSteeredNames(ctx context.Context, server *control.Client) ([]string, error) {
	s, err := server.Status(ctx, true)
	return lists.Map(s.Nodes.Names, func(n control.Name) string { return n.Name }), err
}
