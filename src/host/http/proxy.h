/* proxy.h - chooses the proxy for an outgoing HTTP request. */
#ifndef HOST_PROXY_H
#define HOST_PROXY_H

/* The value for CURLOPT_PROXY, in to or a literal. "" for a loopback host, which is always reached directly. Otherwise
 * what Java's http.proxyHost, https.proxyHost and http.nonProxyHosts in java_options (may be NULL) say. NULL if they
 * name no proxy: libcurl then follows http_proxy, https_proxy, all_proxy and no_proxy. */
const char *host_proxy(const char *java_options, bool tls, const char *host, char *to, size_t size);
#endif
