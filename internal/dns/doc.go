// Package dns groups the formats: messages, zone files, the compiled zone, digests, catalogs,
// signatures of messages, and the text of steering records.
//
// They keep no state of the running server and, except for dnsclient, open no sockets. They may import base.
package dns
