// Package clitest runs commands in tests, and has the zones and files that the tests of several packages share.
//
// A test of one family of commands stands beside that family. A test that starts a server needs the whole program, and
// stands in package main.
package clitest
