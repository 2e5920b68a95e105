"""TLS for tests with hundreds of XMPP clients."""

import contextlib
import ssl


def unverified_context() -> ssl.SSLContext:
    """Accepts any certificate, and agrees on keys with X25519, as current clients do.

    A machine's own preference can cost four times as much, and a wave of logins then starves the test itself.
    """
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    # Early versions of Python 3.11 cannot select it.
    with contextlib.suppress(ssl.SSLError):
        context.set_ecdh_curve("X25519")
    return context
