package jsonvalue

// These are Encode and Decode for a type that is made at run time.
var (
	EncodeValue = encode
	DecodeValue = decode
)
