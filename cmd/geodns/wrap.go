package main

import (
	"io"
	"os"
	"regexp"
	"strings"
	"unicode/utf8"

	"golang.org/x/term"

	"geodns/internal/base/humanize"
)

// Text is wrapped at the terminal's width, within these limits.
const (
	minColumns   = 40
	usualColumns = 80
	maxColumns   = 100
)

// unlimited is more lines than any text has.
const unlimited = 1 << 20

// measureWidth returns the width for text on a terminal, or 0 for a pipe or file.
func measureWidth(out io.Writer) int {
	f, isFile := out.(*os.File)
	if !isFile {
		return 0
	}
	width, _, err := term.GetSize(int(f.Fd()))
	if err != nil || width == 0 {
		return 0
	}
	return min(max(width, minColumns), maxColumns)
}

// These patterns find a command within a sentence. A wrong match only moves a line break.
const (
	wordChar   = `[^ ,;]`
	program    = `(?:\(|[^ ]*bin/)?(?:geodns|dig|git(?: -C [^ ]+)?|systemctl|journalctl|rndc|chmod|chown)`
	plainWords = `(?: [a-z][a-z-]*\b){0,3}`
	anyFlag    = `--?[a-zA-Z]` + wordChar + `*(?: '[^']*'| [^ ,;-]` + wordChar + `*)?`
	operand    = wordChar + `*[0-9/=@+]|` + wordChar + `+\.[a-z]|(?:[A-Z]+|true|false)\b`
)

// unbreakable matches a command or a word, so that commands and paths can be copied.
var unbreakable = regexp.MustCompile(program + plainWords + `(?:` + wordChar + `* (?:` + anyFlag + `|` + operand + `))*[^ ]*|[^ ]+`)

// breakLines fills lines of a width. Without a positive width, the text is one line.
func breakLines(text string, width int) (lines []string) {
	text = humanize.Text(text)
	if width <= 0 {
		return []string{text}
	}
	start, end := 0, 0
	for _, part := range unbreakable.FindAllStringIndex(text, -1) {
		if end > start && utf8.RuneCountInString(text[start:part[1]]) > width {
			lines = append(lines, text[start:end])
			start = part[0]
		}
		end = part[1]
	}
	return append(lines, text[start:end])
}

const dots = " ..."

// wrap breaks text into lines that hang below a label, and marks a cut with dots. limit counts lines of maxColumns, so
// that a narrower terminal shows about as much.
func wrap(w *printer, colour, label, text string, limit int) (lines []styled) {
	if text = strings.TrimSpace(text); text == "" {
		return nil
	}
	width := w.width - len(label)
	parts := breakLines(text, width)
	if width > 0 {
		limit = (limit*(maxColumns-len(label)) + width/2) / width
	}
	if len(parts) > limit {
		parts = parts[:limit]
		parts[limit-1] = breakLines(parts[limit-1], width-len(dots))[0] + dots
	}
	for _, part := range parts {
		lines = append(lines, w.paint(colour, label+part))
		label = strings.Repeat(" ", len(label))
	}
	return lines
}
