package explain

import (
	"strings"
	"unicode/utf8"

	"geodns/internal/base/humanize"
)

// branch is a node in the output tree, printed as one line.
type branch struct {
	mark, markStyle string // "+" or "-"
	key             string // aligned with the keys of its siblings
	text            string
	style           string // colour code for the text field
	children        []branch
}

func (b *branch) add(child branch) { b.children = append(b.children, child) }

// Terminal colour codes (ECMA-48 8.3.117).
const (
	bold   = "1"
	dim    = "2"
	red    = "31"
	green  = "32"
	yellow = "33"
)

// painter renders the output tree, optionally in colour.
type painter struct {
	on  bool
	out strings.Builder
}

func (p *painter) paint(style, text string) {
	if !p.on || style == "" || text == "" {
		p.out.WriteString(text)
		return
	}
	p.out.WriteString("\x1b[" + style + "m" + text + "\x1b[0m")
}

// tree writes a line and its children, prefixing the children with lead.
func (p *painter) tree(b *branch, lead string) {
	p.paint(b.style, humanize.Text(b.text))
	p.out.WriteByte('\n')
	width := 0
	for i := range b.children {
		width = max(width, utf8.RuneCountInString(humanize.Text(b.children[i].key)))
	}
	for i := range b.children {
		child := &b.children[i]
		twig, on := "├─ ", "│  "
		if i == len(b.children)-1 {
			twig, on = "└─ ", "   "
		}
		p.paint(dim, lead+twig)
		if child.mark != "" {
			p.paint(child.markStyle, child.mark+" ")
		}
		if key := humanize.Text(child.key); key != "" {
			p.out.WriteString(key)
			if child.text != "" {
				p.out.WriteString(strings.Repeat(" ", width-utf8.RuneCountInString(key)+2))
			}
		}
		p.tree(child, lead+on)
	}
}
