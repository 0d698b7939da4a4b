//go:build manual

package main

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"geodns/cmd/geodns/internal/cli"
	"geodns/cmd/geodns/internal/help"
	"geodns/cmd/geodns/internal/setup"
)

// main writes the man pages and completions for packaging/build. Its arguments are a directory, a
// version and a date. The build tag keeps this code out of the server.
func main() {
	if err := writeManual(os.Args[1], os.Args[2], os.Args[3]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(cli.ExitFailure)
	}
}

const manPage = `.TH %s %d %s "geodns %s"
.nh
.ad l
.SH NAME
%s \- %s
.SH SYNOPSIS
.B %s
%s.SH SEE ALSO
.BR geodns (1),
.BR geodns.yaml (5),
.BR geodns\-steering (5),
.BR geodns (8),
.I /usr/share/doc/geodns/docs/README.md
`

func writeManual(dir, version, date string) error {
	keys, err1 := os.ReadFile("docs/geodns.yaml") // tests compare it with the code
	service, err2 := os.ReadFile("packaging/geodns.8")
	tags, err3 := os.ReadFile("docs/tags.md") // make generate writes it from the code
	steering, err4 := os.ReadFile("packaging/geodns-steering.5")
	if err := cmp.Or(err1, err2, err3, err4); err != nil {
		return err
	}
	files := map[string]string{}
	add := func(name string, section int, summary, synopsis, body string) {
		files[fmt.Sprint(name, ".", section)] = fmt.Sprintf(manPage, strings.ToUpper(name),
			section, date, version, name, summary, synopsis, body)
	}
	root := newRoot()
	exits := fmt.Sprintf(
		".SH EXIT STATUS\n%d on success, %d on failure, %d for an invalid command line, and %d for an invalid configuration.\n",
		cli.ExitOK, cli.ExitFailure, cli.ExitUsage, cli.ExitConfig)
	const intro = ".SH DESCRIPTION\nThis page lists the commands. To set up the service, see\n.BR geodns (8).\n.SH COMMANDS\n"
	add("geodns", 1, root.Short, "geodns COMMAND [flags]", intro+manCommands(root)+exits)
	add("geodns.yaml", 5, "Configuration of the geodns name server", cli.DefaultConfig, manKeys(string(keys)))
	add("geodns-steering", 5, "Steering records in the zone files of geodns", `NAME._steer TXT \(dqv=steer2; TAG=VALUE; ...\(dq`,
		string(steering)+manMarkdown(string(tags)))
	add("geodns", 8, "The geodns name server as a system service", "geodns serve [flags]",
		string(service)+".SH OPTIONS\n"+manFlags(setup.NewServe(version))+exits)
	for _, shell := range help.NewCompletion().ValidArgs {
		var script strings.Builder
		if run([]string{"completion", shell}, &script, os.Stderr) != cli.ExitOK {
			return cli.ErrReported
		}
		files[shell] = script.String()
	}
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			return err
		}
	}
	return nil
}

func manCommands(parent *cobra.Command) (text string) {
	for _, c := range parent.Commands() {
		if c.IsAvailableCommand() {
			text += ".SS " + roffLine(c.UseLine()) + roffText(cmp.Or(c.Long, c.Short+".")+"\n"+c.Example) + manFlags(c) + manCommands(c)
		}
	}
	return text
}

func manFlags(c *cobra.Command) (text string) {
	c.LocalFlags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			name, usage := help.DescribeFlag(f)
			text += ".TP\n.B " + roffLine(name) + roffLine(usage)
		}
	})
	return text
}

// manKeys turns commented YAML into a list of keys, each with the comment above it.
func manKeys(yaml string) string {
	uncomment := func(s string) string { return roffText(regexp.MustCompile(`(?m)^ *# ?`).ReplaceAllString(s, "")) }
	intro, rest, _ := strings.Cut(yaml, "\n\n")
	text := ".SH DESCRIPTION\n" + uncomment(intro) + ".SH KEYS\n.B log.level\nstands for the key level, indented below the key log.\n"
	var path []string
	for _, m := range regexp.MustCompile(`(?m)^((?: *#.*\n)*)( *)([\w-]+)(:.*)`).FindAllStringSubmatch(rest, -1) {
		comment, indent, key, value := m[1], m[2], m[3], m[4]
		path = append(path[:len(indent)/2], key)
		if comment != "" || value != ":" {
			text += ".TP\n.B " + roffLine(strings.Join(path, ".")+value) + uncomment(cmp.Or(comment, "See above."))
		}
	}
	return text
}

// manMarkdown converts a page that has only headings, paragraphs, examples and tables.
func manMarkdown(page string) (text string) {
	for block := range strings.SplitSeq(strings.TrimSpace(page), "\n\n") {
		switch {
		case strings.HasPrefix(block, "#"):
			title := unmark(strings.TrimLeft(block, "# "))
			if !strings.HasPrefix(title, "_") { // a record's name keeps its case
				title = strings.ToUpper(title)
			}
			text += ".SH " + roffLine(title)
		case strings.HasPrefix(block, "```"):
			lines := strings.Split(block, "\n")
			text += ".IP\n.nf\n" + roffText(strings.Join(lines[1:len(lines)-1], "\n")) + ".fi\n"
		case strings.HasPrefix(block, "|"):
			text += manTable(block)
		default:
			text += ".PP\n" + roffText(unmark(block))
		}
	}
	return text
}

// manTable turns each row into an entry of a list, because the tables are too wide for a terminal.
func manTable(table string) (text string) {
	cells := func(row string) []string { return strings.Split(row[len("| "):len(row)-len(" |")], " | ") }
	rows := strings.Split(table, "\n")
	columns := cells(rows[0])
	for _, row := range rows[2:] {
		var meaning, facts []string
		for i, cell := range cells(row)[1:] {
			switch column := unmark(columns[i+1]); {
			case column == "meaning":
				meaning = append(meaning, roffLine(strings.TrimSuffix(unmark(cell), ".")+"."))
			case cell != "":
				fact := roffLine(strings.TrimSuffix(column, "=") + ": " + unmark(cell))
				facts = append(facts, strings.ReplaceAll(fact, "|", `|\:`)) // a long list of values may break
			}
		}
		text += ".TP\n.B " + roffLine(unmark(cells(row)[0])) + strings.Join(append(meaning, facts...), ".br\n")
	}
	return text
}

// unmark removes the marks of Markdown. A link to another page keeps the page's name.
func unmark(s string) string {
	s = regexp.MustCompile(`\[([^][]*)\]\(#[^)]*\)`).ReplaceAllString(s, "$1")
	s = regexp.MustCompile(`\[([^][]*)\]\(([^)#]*)[^)]*\)`).ReplaceAllString(s, "$1 (docs/$2)")
	s = regexp.MustCompile(`\*+(\w[\w ]*)\*+`).ReplaceAllString(s, "$1")
	return strings.NewReplacer("`", "", `\|`, "|").Replace(s)
}

// roffText converts plain text, in which indented lines are examples.
func roffText(plain string) (text string) {
	for line := range strings.SplitSeq(strings.TrimSpace(plain), "\n") {
		switch {
		case line == "":
			text += ".sp\n"
		case line[0] == ' ':
			text += ".br\n" + roffLine(line) + ".br\n"
		default:
			text += roffLine(line)
		}
	}
	return text
}

func roffLine(s string) string {
	return `\&` + strings.NewReplacer(`\`, `\e`, "-", `\-`, `"`, `\(dq`, "'", `\(aq`).Replace(s) + "\n"
}
