package flowfabric

import (
	"encoding/json"
	"reflect"
	"testing"
)

// checkScanner compares the two decoders on the body, and on each variant that is cut off or has one byte changed.
func checkScanner[T any](t *testing.T, body string, scanField fieldScanner[T]) {
	if !scanResponse([]byte(body), new(T), scanField) {
		t.Fatalf("the scanner doesn't handle %s", body)
	}
	variants := []string{body, body + "\n", body + "}", "null"}
	for i := range len(body) {
		variants = append(variants, body[:i])
		for _, char := range []string{"", " ", `"`, `\`, ",", "}", "]", "0", "\n", "\xff"} {
			variants = append(variants, body[:i]+char+body[i+1:])
		}
	}
	for _, variant := range variants {
		var got, want T
		err, wantErr := decodeResponse([]byte(variant), &got), json.Unmarshal([]byte(variant), &want)
		if (err == nil) != (wantErr == nil) || !reflect.DeepEqual(got, want) {
			t.Fatalf("%s: got %s and %v, want %s and %v", variant, marshal(got), err, marshal(want), wantErr)
		}
	}
}

func TestScannedResponsesMatchEncodingJSON(t *testing.T) {
	checkScanner(t, `{"results":[{"state":"completed"},{},{"step":{"name":"a","kind":"step","state":"open","seq":1},`+
		`"saved":true,"stay":true}],"runs":[`+
		`{"run":"r","lease":"l","task":"é","queue":"q","key":"\\n\"\u00e9","input": {"a":["}\\",1]} ,"tags":{"a":"b"},`+
		`"definition":"d","current_definition":"c","idempotency_prefix":"p\n0\n","created_at":17,"retries":3,`+
		`"retries_left":2,"new":[]},{"input":null}]}`, (*workerResponse).scanField)
	checkScanner(t, `{"runs":[{"id":"a","state":"waiting","status":"queued","created":true},{"created":false},`+
		`{"error":{"code":"transport"}}]}`, (*submitResponse).scanField)
}
