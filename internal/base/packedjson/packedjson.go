// Package packedjson writes and reads JSON that is compressed with gzip, as the members of a fleet exchange it.
package packedjson

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"io"
)

// Pack returns the values that write encodes. The values must be encodable, because errors are dropped.
func Pack(write func(*json.Encoder) error) []byte {
	var data bytes.Buffer
	w := gzip.NewWriter(&data)
	_ = write(json.NewEncoder(w))
	_ = w.Close()
	return data.Bytes()
}

// Unpack returns a decoder for the values in data. It reads at most limit bytes of JSON.
func Unpack(data []byte, limit int64) (*json.Decoder, error) {
	r, err := gzip.NewReader(bytes.NewReader(data))
	if err != nil {
		return nil, err
	}
	return json.NewDecoder(io.LimitReader(r, limit)), nil
}
