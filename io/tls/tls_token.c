/* tls_token.c - authenticates a connection with a join token, which serves as a TLS 1.3 pre-shared key.
 *
 * The key's identity is the encoded grant, from which a node derives the secret. The handshake then proves to both
 * sides that the other one knows the secret. Such a connection goes to the authority's listener, and never to the user
 * of the port. */
#include "io/tls/ca.h"

#define CONNECTION_NS (60 * NS_PER_S)

static SSL_SESSION *session_for(SSL *ssl, const struct token *token)
{
    static const unsigned char aes_128_gcm_sha256[] = {0x13, 0x01};
    SSL_SESSION *session = SSL_SESSION_new();
    check(session && SSL_SESSION_set1_master_key(session, token->secret, sizeof token->secret) &&
          SSL_SESSION_set_cipher(session, SSL_CIPHER_find(ssl, aes_128_gcm_sha256)) &&
          SSL_SESSION_set_protocol_version(session, TLS1_3_VERSION));
    return session;
}

/* ---- a node ---- */

/* Without a session, the handshake continues with certificates. */
static int find_token(SSL *ssl, const unsigned char *name, size_t length, SSL_SESSION **session)
{
    struct io__conn *c = SSL_get_app_data(ssl);
    const struct io__authority *a = c->net->tls.authority;
    struct reader r = reader_of(slice_of(name, length));
    struct token token;
    *session = NULL;
    if (!a || !a->accept || !token_grant_decode(&r, &token.grant) || !reader_done(&r)) return 1;
    io__token_secret(a, &token);
    c->tls->grant = token.grant;
    *session = session_for(ssl, &token);
    return 1;
}

void io__token_accept(SSL_CTX *ctx)
{
    static const unsigned char context[] = "quorumfs"; /* OpenSSL uses no pre-shared key without one */
    check(SSL_CTX_set_session_id_context(ctx, context, sizeof context));
    SSL_CTX_set_psk_find_session_callback(ctx, find_token);
}

static void hand_over(void *arg, struct conn *conn)
{
    const struct io__authority *a = arg;
    if (a->accept) a->accept(a->arg, conn, &container_of(conn, struct io__conn, base)->tls->grant);
}

/* ---- a joining machine ---- */

static int offer_token(SSL *ssl, const EVP_MD *digest, const unsigned char **name, size_t *length,
                       SSL_SESSION **session)
{
    const struct io__tls *tls = &((struct io__conn *)SSL_get_app_data(ssl))->net->tls;
    struct reader r = reader_of(buf_slice(&tls->token));
    struct token token;
    check(token_decode(&r, &token));
    *name = tls->token.p;
    *length = tls->token.n - sizeof token.secret;
    *session = session_for(ssl, &token);
    return 1;
}

/* A server that sends a certificate has not proved that it knows the token. */
static int refuse_certificate(X509_STORE_CTX *ctx, void *arg)
{
    struct io__conn *c = SSL_get_app_data(X509_STORE_CTX_get_ex_data(ctx, SSL_get_ex_data_X509_STORE_CTX_idx()));
    c->tls->verdict = -ENOKEY;
    X509_STORE_CTX_set_error(ctx, X509_V_ERR_APPLICATION_VERIFICATION);
    return 0;
}

void io_tls_use_token(struct io_loop *l, const struct token *token)
{
    struct io__tls *tls = &l->net.tls;
    check(!tls->ctx);
    token_encode(token, &tls->token);
    free(tls->path);
    tls->path = strdup("token");
    tls->ctx = SSL_CTX_new(TLS_client_method());
    check(tls->path);
    io__tls_require(tls->ctx && io__tls_choose_ciphers(tls->ctx), "use TLS 1.3");
    SSL_CTX_set_verify(tls->ctx, SSL_VERIFY_PEER, NULL);
    SSL_CTX_set_cert_verify_callback(tls->ctx, refuse_certificate, NULL);
    SSL_CTX_set_psk_use_session_callback(tls->ctx, offer_token);
}

/* ---- both ---- */

static void on_deadline(struct timer *t) { io__conn_fail(t->arg, -ETIMEDOUT); }

void io__token_established(struct io__conn *c)
{
    struct clock *clock = io_clock(c->net->loop);
    io__tls_unlink(c);
    io__tls_records_begin(c);
    c->retry.fire = on_deadline;
    clock_arm(clock, &c->retry, clock_now(clock) + CONNECTION_NS);
    io__net_established(c, c->tls->accept ? hand_over : NULL, c->net->tls.authority);
}
