// These errors and functions explain why an attempt has no response.

/** Reports that a request was not sent, because it cannot be built for its node. */
class UnbuildableError extends Error {}

/** Reports that a request cannot be built for any node. */
class InvalidHeaderError extends UnbuildableError {}

/** Reports that an attempt was abandoned, because its node did not respond to a probe. */
class UnresponsiveError extends Error {}

/** @type {(error: unknown) => { message?: string, code?: string }} */
const causeOf = (error) => Object(Object(error).cause) // The error from fetch has the details in its cause.

/** @type {(error: unknown) => string} */
const why = (error) => causeOf(error).message || causeOf(error).code || String(error)

/** @type {(error: unknown) => boolean} */
const isCertificateError = (error) =>
  /^(CERT_|UNABLE_TO_|SELF_SIGNED_|DEPTH_ZERO_|INVALID_(CA|PURPOSE)$|ERR_TLS_CERT_ALTNAME_)/.test(causeOf(error).code ?? '')

/**
 * Reports whether the request could not be built, or the platform says that the connection could not be established.
 *
 * @type {(error: unknown) => boolean}
 */
const unsent = (error) =>
  error instanceof UnbuildableError ||
  isCertificateError(error) ||
  /before secure TLS connection was established/.test(causeOf(error).message ?? '') || // A starting router does that.
  /^(ECONNREFUSED|ENOTFOUND|EAI_AGAIN|UND_ERR_CONNECT_TIMEOUT)$/.test(causeOf(error).code ?? '')

module.exports = { causeOf, InvalidHeaderError, isCertificateError, UnbuildableError, UnresponsiveError, unsent, why }
