package flowfabric

// This file turns values into the envelope {"$jwe":"…"} and back, as doc/reference/worker-protocol.md specifies.

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
)

const (
	keysVariable = "FF_ENCRYPTION_KEYS"
	decryptOnly  = "none"
	maxKeys      = 16
	ivBytes      = 12
	tagBytes     = 16
)

var (
	keyIDPattern = regexp.MustCompile(`^[\w.-]{1,32}$`)
	base64URL    = base64.RawURLEncoding
)

// EncryptionKey is a key of 64 hex digits, and the ID by which stored values refer to it.
type EncryptionKey struct{ ID, Key string }

// String returns the ID, so that printing a [Config] doesn't show the key.
func (k EncryptionKey) String() string { return k.ID }

// ErrDecryptionFailed matches every [*DecryptionError].
var ErrDecryptionFailed = errors.New("flowfabric: decryption failed")

// DecryptionError reports that a value is encrypted with a key that the client doesn't have, or is damaged.
type DecryptionError struct {
	Field      string // the value that can't be read
	MissingKey string // the ID of the key, or empty if the value is damaged
}

func (e *DecryptionError) Error() string {
	problem := "it is damaged, or was encrypted with another key of the same ID; check the keys"
	if e.MissingKey != "" {
		problem = fmt.Sprintf("this client doesn't have the encryption key %q; add it to Config.EncryptionKeys or %s",
			e.MissingKey, keysVariable)
	}
	return fmt.Sprintf("flowfabric: cannot decrypt the %s: %s", e.Field, problem)
}

// Unwrap returns [ErrDecryptionFailed].
func (e *DecryptionError) Unwrap() error { return ErrDecryptionFailed }

// A keyring encrypts with its first key, and decrypts with all. The zero value has no keys.
type keyring struct {
	keys        []secretKey
	encrypts    bool
	usualHeader []byte // encoded, without hints
	overhead    int    // the size of an empty message's envelope
}

type secretKey struct {
	id        string
	cipher    cipher.AEAD
	digestKey []byte
}

type jweHeader struct {
	Alg       string            `json:"alg"`
	Enc       string            `json:"enc"`
	KeyID     string            `json:"kid"`
	Digests   []string          `json:"digests,omitempty"`
	LimitKeys map[string]string `json:"limit_keys,omitempty"`
}

// hints selects what the header of an envelope tells the server.
type hints struct {
	comparedAs string            // values with the same comparedAs can be tested for equality
	limitBy    map[string]string // of the task whose input this is
}

// loadKeyring shows no key in its errors.
func loadKeyring(entries []EncryptionKey) (ring keyring, err error) {
	field, form := "EncryptionKeys", ""
	if listed := strings.TrimSpace(os.Getenv(keysVariable)); entries == nil && listed != "" {
		field, form = keysVariable, "write each entry as ID:KEY. For the ID, "
		for entry := range strings.SplitSeq(listed, ",") {
			id, key, _ := strings.Cut(strings.TrimSpace(entry), ":")
			entries = append(entries, EncryptionKey{id, key})
		}
	}
	if len(entries) > maxKeys {
		return ring, invalid(field, "has %d keys, and the limit is %d; remove the oldest", len(entries), maxKeys)
	}
	for i, entry := range entries {
		secret, problem := hex.DecodeString(entry.Key)
		switch {
		case !keyIDPattern.MatchString(entry.ID):
			return ring, invalid(field, `entry %d has an invalid key ID; %suse 1 to 32 letters, digits, ".", "_" and "-"`, i+1, form)
		case ring.find(entry.ID) != nil:
			return ring, invalid(field, "the key ID %q is used twice; give each key its own ID", entry.ID)
		case entry.ID == decryptOnly && (i > 0 || entry.Key != ""):
			return ring, invalid(field, `the ID "none" turns encryption off; put it first, with an empty key`)
		case entry.ID == decryptOnly:
		case problem != nil || len(secret) != 32:
			return ring, invalid(field, "the key of entry %d is not 64 hex digits; create one with `openssl rand -hex 32`", i+1)
		default:
			if err := ring.add(entry.ID, secret); err != nil {
				return ring, err
			}
		}
	}
	if ring.encrypts = len(entries) > 0 && entries[0].ID != decryptOnly; ring.encrypts {
		ring.usualHeader = ring.encodeHeader(nil, hints{})
		ring.overhead = len(ring.encrypt([]byte{}, hints{comparedAs: "any"}))
	}
	return ring, nil
}

func (r *keyring) add(id string, secret []byte) error {
	block, err := aes.NewCipher(secret)
	if err != nil {
		return err
	}
	gcm, err := cipher.NewGCMWithRandomNonce(block)
	r.keys = append(r.keys, secretKey{id, gcm, hmacSHA256(secret, "flowfabric digest")})
	return err
}

func (r keyring) find(id string) *secretKey {
	if i := slices.IndexFunc(r.keys, func(key secretKey) bool { return key.id == id }); i >= 0 {
		return &r.keys[i]
	}
	return nil
}

// definitionHash adds the key IDs, so that the server can tell which workers lack a key.
func (r keyring) definitionHash(hash string) string {
	if hash == "" || len(r.keys) == 0 {
		return hash
	}
	var ids []string
	for _, key := range r.keys {
		ids = append(ids, key.id)
	}
	slices.Sort(ids)
	return sha256Hex(hash + strings.Join(ids, ","))[:len(hash)]
}

// encrypt returns the envelope of a value's JSON or of a message. An absent value stays absent.
func (r keyring) encrypt(plaintext []byte, h hints) []byte {
	if !r.encrypts || plaintext == nil {
		return plaintext
	}
	header := r.usualHeader
	if h.comparedAs != "" || len(h.limitBy) > 0 {
		header = r.encodeHeader(plaintext, h)
	}
	sealed := r.keys[0].cipher.Seal(nil, nil, plaintext, header)
	tagAt := len(sealed) - tagBytes
	envelope := fmt.Appendf(make([]byte, 0, len(header)+base64URL.EncodedLen(len(sealed))+20), `{"$jwe":"%s.`, header)
	for _, part := range [][]byte{sealed[:ivBytes], sealed[ivBytes:tagAt], sealed[tagAt:]} {
		envelope = base64URL.AppendEncode(append(envelope, '.'), part)
	}
	return append(envelope, `"}`...)
}

func (r keyring) encodeHeader(plaintext []byte, h hints) []byte {
	header := jweHeader{Alg: "dir", Enc: "A256GCM", KeyID: r.keys[0].id, LimitKeys: limitKeys(plaintext, h.limitBy)}
	if h.comparedAs != "" {
		for _, key := range r.keys {
			header.Digests = append(header.Digests, key.digest(h.comparedAs+"\x00"+string(plaintext)))
		}
	}
	return base64URL.AppendEncode(nil, marshal(header))
}

// decrypt returns the content of an envelope, and anything else as it is.
func (r keyring) decrypt(field string, stored []byte) ([]byte, error) {
	compact, isEnvelope := compactOf(stored)
	if !isEnvelope {
		return stored, nil
	}
	header, rest, _ := bytes.Cut(compact, []byte(".."))
	id := r.readKeyID(header)
	if id == "" && len(r.keys) == 0 {
		return stored, nil // It only resembles an envelope.
	}
	key := r.find(id)
	if key == nil {
		return nil, &DecryptionError{field, id}
	}
	sealed := make([]byte, 0, len(rest))
	var err error
	for _, part := range bytes.SplitN(rest, []byte("."), 3) {
		if sealed, err = base64URL.AppendDecode(sealed, part); err != nil {
			return nil, &DecryptionError{Field: field}
		}
	}
	plaintext, err := key.cipher.Open(nil, nil, sealed, header)
	if err != nil {
		return nil, &DecryptionError{Field: field}
	}
	return plaintext, nil
}

// keyIDOf returns an empty string unless the value is an envelope.
func (r keyring) keyIDOf(stored []byte) string {
	compact, isEnvelope := compactOf(stored)
	if !isEnvelope {
		return ""
	}
	header, _, _ := bytes.Cut(compact, []byte(".."))
	return r.readKeyID(header)
}

// inputsDigest is keyed if values are encrypted, because a plain hash would let a reader confirm a guess.
func (r keyring) inputsDigest(runID string, size int, hash []byte) string {
	if r.encrypts {
		return fmt.Sprintf("%s:%d:%.16s", r.keys[0].id, size, r.keys[0].digest(runID+"\x00"+hex.EncodeToString(hash)))
	}
	return fmt.Sprintf(":%d:%x", size, hash[:8])
}

// readKeyID returns an empty string unless this is the header of an envelope.
func (r keyring) readKeyID(encoded []byte) string {
	if r.encrypts && bytes.Equal(encoded, r.usualHeader) {
		return r.keys[0].id
	}
	var h jweHeader
	data, _ := base64URL.AppendDecode(nil, encoded)
	if json.Unmarshal(data, &h) != nil || h.Alg != "dir" || h.Enc != "A256GCM" || !keyIDPattern.MatchString(h.KeyID) {
		return ""
	}
	return h.KeyID
}

func compactOf(stored []byte) (compact []byte, ok bool) {
	for _, token := range []string{`{`, `"$jwe"`, `:`, `"`} {
		if stored, ok = bytes.CutPrefix(bytes.TrimSpace(stored), []byte(token)); !ok {
			return nil, false
		}
	}
	compact, rest, _ := bytes.Cut(stored, []byte(`"`))
	return compact, string(bytes.TrimSpace(rest)) == "}"
}

func (k secretKey) digest(text string) string {
	return hex.EncodeToString(hmacSHA256(k.digestKey, text)[:16])
}

func hmacSHA256(key []byte, text string) []byte {
	mac := hmac.New(sha256.New, key)
	mac.Write([]byte(text))
	return mac.Sum(nil)
}
