package io.aiven.kafka.tieredstorage.storage.s3;

import io.aiven.kafka.tieredstorage.storage.*;
import java.io.*;
import java.net.*;
import java.security.*;
import java.time.*;
import java.time.format.DateTimeFormatter;
import java.util.*;
import javax.crypto.Mac;
import javax.crypto.spec.SecretKeySpec;

/**
 * A stand-in for the plug-in's S3 back end, with its class name and settings, for a server on loopback.
 * It uploads in parts and streams downloads. It computes no checksums, never retries, and does not encode keys.
 */
public class S3Storage implements StorageBackend {
    private static final String UNSIGNED = "UNSIGNED-PAYLOAD", SIGNED = "host;x-amz-content-sha256;x-amz-date";
    private static final DateTimeFormatter DATE = DateTimeFormatter.ofPattern("yyyyMMdd'T'HHmmss'Z'").withZone(ZoneOffset.UTC);
    private final ThreadLocal<byte[]> buffer = ThreadLocal.withInitial(() -> new byte[25 << 20]);
    private Map<String, ?> settings;
    private URI endpoint;

    public void configure(Map<String, ?> configs) {
        settings = configs;
        endpoint = URI.create((String) configs.get("s3.endpoint.url"));
        if (!"127.0.0.1".equals(endpoint.getHost()))
            throw new IllegalArgumentException("s3.endpoint.url must name 127.0.0.1");
        System.setProperty("http.maxConnections", "50"); // idle connections that are kept
    }

    private String authorization(String method, String path, String query, String date) throws GeneralSecurityException {
        String scope = date.substring(0, 8) + "/" + settings.get("s3.region") + "/s3/aws4_request";
        String request = String.join("\n", method, path, query, "host:" + endpoint.getAuthority(),
            "x-amz-content-sha256:" + UNSIGNED, "x-amz-date:" + date, "", SIGNED, UNSIGNED);
        List<String> steps = new ArrayList<>(List.of(scope.split("/")));
        steps.add(String.join("\n", "AWS4-HMAC-SHA256", date, scope,
            HexFormat.of().formatHex(MessageDigest.getInstance("SHA-256").digest(request.getBytes()))));
        byte[] signature = ("AWS4" + settings.get("aws.secret.access.key")).getBytes();
        Mac mac = Mac.getInstance("HmacSHA256");
        for (String step : steps) {
            mac.init(new SecretKeySpec(signature, "HmacSHA256"));
            signature = mac.doFinal(step.getBytes());
        }
        return "AWS4-HMAC-SHA256 Credential=%s/%s, SignedHeaders=%s, Signature=%s"
            .formatted(settings.get("aws.access.key.id"), scope, SIGNED, HexFormat.of().formatHex(signature));
    }

    private record Response(InputStream body, String etag) {}

    private Response call(String method, ObjectKey key, String query, BytesRange range, byte[] body, int length)
            throws StorageBackendException {
        String path = "/" + settings.get("s3.bucket.name") + "/" + key.value(), date = DATE.format(Instant.now());
        try {
            var http = (HttpURLConnection) endpoint.resolve(path + "?" + query).toURL().openConnection(Proxy.NO_PROXY);
            http.setRequestMethod(method);
            http.setInstanceFollowRedirects(false);
            http.setReadTimeout(60000);
            http.setRequestProperty("x-amz-content-sha256", UNSIGNED);
            http.setRequestProperty("x-amz-date", date);
            http.setRequestProperty("Authorization", authorization(method, path, query, date));
            if (range != null)
                http.setRequestProperty("Range", "bytes=" + range.firstPosition() + "-" + range.lastPosition());
            if (body != null) {
                http.setRequestProperty("Content-Type", "application/octet-stream");
                http.setDoOutput(true);
                http.setFixedLengthStreamingMode(length);
                http.getOutputStream().write(body, 0, length);
            }
            return new Response(http.getInputStream(), http.getHeaderField("ETag"));
        } catch (FileNotFoundException e) {
            throw new KeyNotFoundException(this, key);
        } catch (IOException | GeneralSecurityException e) {
            throw new StorageBackendException(method + " " + key, e);
        }
    }

    /** Returns the text of one element of the response. */
    private String post(ObjectKey key, String query, String xml, String element) throws IOException, StorageBackendException {
        try (InputStream in = call("POST", key, query, null, xml.getBytes(), xml.length()).body()) {
            return new String(in.readAllBytes()).split("</?" + element + ">")[1];
        }
    }

    public long upload(InputStream in, ObjectKey key) throws StorageBackendException {
        try {
            byte[] part = buffer.get();
            int length = in.readNBytes(part, 0, part.length);
            if (length < part.length) {
                call("PUT", key, "", null, part, length);
                return length;
            }
            String upload = "uploadId=" + post(key, "uploads=", "", "UploadId"), parts = "";
            long total = 0;
            for (int n = 1; length > 0; n++, total += length, length = in.readNBytes(part, 0, part.length))
                parts += "<Part><PartNumber>%d</PartNumber><ETag>%s</ETag></Part>"
                    .formatted(n, call("PUT", key, "partNumber=" + n + "&" + upload, null, part, length).etag());
            post(key, upload, "<CompleteMultipartUpload>" + parts + "</CompleteMultipartUpload>", "ETag");
            return total;
        } catch (IOException e) {
            throw new StorageBackendException("PUT " + key, e);
        }
    }

    public InputStream fetch(ObjectKey key) throws StorageBackendException {
        return fetch(key, null);
    }

    public InputStream fetch(ObjectKey key, BytesRange range) throws StorageBackendException {
        return range != null && range.isEmpty() ? InputStream.nullInputStream() : call("GET", key, "", range, null, 0).body();
    }

    public void delete(ObjectKey key) throws StorageBackendException {
        call("DELETE", key, "", null, null, 0);
    }
}
