// Typed forms of curl_easy_setopt, which is variadic and so cannot be called from Swift.
#pragma once
#include <curl/curl.h>

static inline CURLcode coronet_curl_set_text(CURL *handle, CURLoption option, const char *value) {
    return curl_easy_setopt(handle, option, value);
}

static inline CURLcode coronet_curl_set_number(CURL *handle, CURLoption option, long value) {
    return curl_easy_setopt(handle, option, value);
}

// Runs the transfer with one extra request header, passing the response body to `write`.
static inline CURLcode coronet_curl_perform(CURL *handle, const char *header, void *context, curl_write_callback write) {
    struct curl_slist *headers = curl_slist_append(NULL, header);
    if (!headers) return CURLE_OUT_OF_MEMORY;
    curl_easy_setopt(handle, CURLOPT_HTTPHEADER, headers);
    curl_easy_setopt(handle, CURLOPT_WRITEFUNCTION, write);
    curl_easy_setopt(handle, CURLOPT_WRITEDATA, context);
    CURLcode result = curl_easy_perform(handle);
    curl_easy_setopt(handle, CURLOPT_HTTPHEADER, NULL);
    curl_slist_free_all(headers);
    return result;
}
