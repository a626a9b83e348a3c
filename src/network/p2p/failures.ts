// Turns the errors of a failed dial or listen into messages that give the user the cause and what to do.
import { option } from '../../advice/option.ts'
import { codeOf, sentenceOf } from '../../base/errors.ts'
import { advise } from '../../base/suggestions.ts'
import { NetError } from './errors.ts'

const untrusted = 'its TLS certificate is from an unknown authority; NODE_EXTRA_CA_CERTS can name one of your own'

const reasonsByCode: Record<string, string> = {
  DEPTH_ZERO_SELF_SIGNED_CERT: untrusted,
  SELF_SIGNED_CERT_IN_CHAIN: untrusted,
  UNABLE_TO_GET_ISSUER_CERT_LOCALLY: untrusted,
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: untrusted,
  EPROTO: 'the TLS handshake failed: that port may have no TLS, or no certificate for this name',
  ECONNREFUSED: 'nothing is listening at that address (connection refused)',
  ECONNRESET: 'the other side hung up',
  EHOSTUNREACH: 'there is no route to that host',
  ENETUNREACH: 'there is no route to that network',
  ENOTFOUND: 'that host name is not known',
  EAI_AGAIN: 'that host name could not be looked up',
  ETIMEDOUT: 'no answer in time',
  EACCES: 'this system does not allow it',
  EADDRNOTAVAIL: 'this machine does not have such an address',
}

const reasonsByErrorName: Record<string, string> = {
  TimeoutError: 'no answer in time',
  AbortError: 'no answer in time',
  NoValidAddressesError: 'no usable address is known for that peer',
  NotFoundError: 'no usable address is known for that peer',
  LimitedConnectionError:
    "that peer is reachable only through a public relay, or through a hub that has neither peer in its setting 'relay.peers'; their limits are too low for this operation",
  ConnectionDeniedError: 'it accepts no more connections now',
}

/**
 * The error for a failed dial. It is OTHER_NETWORK if every address that reached the peer failed because the peer is in
 * another network. Otherwise it is DIAL_FAILED, and lists up to three distinct reasons.
 */
export function dialFailure(error: unknown, target: string): NetError {
  const reasons = flatten(error).map(dialReason)

  const reasonsAboutPeer = reasons.filter((reason) => !notAboutPeer.has(reason))
  const isOtherNetwork =
    reasonsAboutPeer.length > 0 && reasonsAboutPeer.every((reason) => reason === otherNetworkReason)
  if (isOtherNetwork)
    return new NetError(
      'OTHER_NETWORK',
      `${target}: that peer belongs to another private network (or to none); joining its network requires its invite`,
      { cause: error },
    )

  const listedReasons = [...new Set(reasons)].slice(0, 3).join('; ') || 'no usable address is known for that peer'
  return new NetError('DIAL_FAILED', `could not connect to ${target}: ${listedReasons}`, {
    retryable: true,
    cause: error,
  })
}

/** True for the error of `dialFailure` if the dial reached this peer itself. */
export function isOwnAddress(failure: unknown): boolean {
  const { cause } = failure as Error

  return cause !== undefined && flatten(cause).every((error) => dialReason(error) === itself)
}

const otherNetworkReason = 'that peer belongs to another private network, or to none'
const anotherPeer = 'another peer answers there (its PeerId is different)'
const itself = 'that is this peer itself'
/** Reasons that say nothing about the dialed peer: the address gave no answer, or a different peer answered. */
const notAboutPeer = new Set([...Object.values(reasonsByCode), 'no answer in time', anotherPeer, itself])

// libp2p's upgrader keeps only the message of a handshake error, so this has to match on the text.
function dialReason(error: unknown): string {
  const { name = '', message = '' } = error as Error

  // Report a failed DNS query as a failed lookup. Its error code describes the DNS server, not the peer.
  const isFailedQuery = (error as NodeJS.ErrnoException).syscall === 'queryTxt' && codeOf(error) !== 'ENOTFOUND'
  if (isFailedQuery) return reasonsByCode.EAI_AGAIN!

  if (/could not negotiate|not admitted/.test(message)) return otherNetworkReason
  if (/does not match expected remote peer id/.test(message)) return anotherPeer
  if (/dial self/i.test(message)) return itself
  if (name === 'EncryptionFailedError' || name === 'MuxerUnavailableError') return handshakeReason(message)

  return reasonsByCode[codeOf(error) ?? ''] ?? reasonsByErrorName[name] ?? sentenceOf(error)
}

function handshakeReason(message: string): string {
  if (/abort|timed? ?out/i.test(message)) return 'no answer in time'
  if (/decrypt|\btag\b|cipher/i.test(message)) return otherNetworkReason
  return 'the program at that address is not a libp2p peer, or it closed the connection'
}

function flatten(error: unknown): unknown[] {
  const { errors, cause } = error as { errors?: unknown[]; cause?: unknown }
  if (Array.isArray(errors) && errors.length > 0) return errors.flatMap(flatten)

  // Errors of sockets come wrapped, and only the innermost has the code.
  const isWrapper = codeOf(error) === undefined && cause !== undefined && codeOf(cause) !== undefined
  return isWrapper ? [cause] : [error]
}

/** The error of a failed listen: PORT_IN_USE or LISTEN_FAILED, naming the address. */
export function listenFailure(error: unknown, listen: string[]): NetError {
  const { message } = error as Error

  // Node's message ends with the address and the port, as in `EADDRINUSE: address already in use 0.0.0.0:4101`.
  const port = /EADDRINUSE[^\n]*:(\d+)/.exec(message)?.[1]
  if (port !== undefined)
    return new NetError(
      'PORT_IN_USE',
      advise`port ${port} is in use by another program; stop that one, or listen elsewhere (${option('listen')} /ip4/0.0.0.0/tcp/0 takes a free port)`,
      { retryable: true, cause: error },
    )

  const code = Object.keys(reasonsByCode).find((known) => message.includes(known))
  const why = code ? reasonsByCode[code] : lastLineOf(sentenceOf(error))
  const advice = code === 'EACCES' ? '; ports below 1024 need privileges, so use a higher one or a reverse proxy' : ''

  // libp2p lists each address that failed on a line of its own.
  const failedAddresses = listen.filter((address) => message.includes(`\n  ${address}: `))
  const listedAddresses = failedAddresses.length > 0 ? failedAddresses : listen
  return new NetError('LISTEN_FAILED', `could not listen on ${listedAddresses.join(', ')}: ${why}${advice}`, {
    cause: error,
  })
}

function lastLineOf(text: string): string | undefined {
  return text.trim().split('\n').at(-1)?.trim()
}
