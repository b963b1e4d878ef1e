#pragma once

#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/sha.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

// Swift does not import function-like macros, nor constants that are built from them.
static const uint64_t coronet_ssl_no_compression = SSL_OP_NO_COMPRESSION;
static const uint64_t coronet_ssl_no_renegotiation = SSL_OP_NO_RENEGOTIATION;
static const uint64_t coronet_ssl_no_ticket = SSL_OP_NO_TICKET;
static const uint64_t coronet_ssl_server_preference = SSL_OP_CIPHER_SERVER_PREFERENCE;
static const uint64_t coronet_ssl_no_tls_1_0 = SSL_OP_NO_TLSv1;
static const uint64_t coronet_ssl_no_tls_1_1 = SSL_OP_NO_TLSv1_1;
static const uint64_t coronet_ssl_no_tls_1_2 = SSL_OP_NO_TLSv1_2;
static const uint64_t coronet_ssl_no_tls_1_3 = SSL_OP_NO_TLSv1_3;
