// TLS over OpenSSL's memory BIOs.
// A session belongs to one thread at a time.
