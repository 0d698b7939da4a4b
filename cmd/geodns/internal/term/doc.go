// Package term prints what people read: lines, tables, colours, times and progress, wrapped at the terminal's width.
//
// All text passes through Printf, which removes control characters from every argument. This package knows no command.
package term
