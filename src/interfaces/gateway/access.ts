// Who may read from a gateway. In an open network everybody: its content is public. In a private one only this machine, and no
// web page but the gateway's own: a site that a browser shows here must not learn what this cluster has, neither by reading it
// nor by showing it, and a name that a stranger's DNS points at this machine is no name of the gateway. Pure.
import type { Kind } from './request.ts'

export interface Asker {
  /** The other end of the connection. */
  address: string
  /** The host that was asked for, whatever a proxy says. */
  host: string
  headers: Record<string, string | string[] | undefined>
  hasToken: boolean
}

export interface Listener {
  network: 'private' | 'open'
  /** Where it listens. */
  host: string
}

export interface Refusal {
  status: 401 | 403
  why: string
}

const loopbackAddress = /^(127\.|::1$|::ffff:127\.)/
const loopbackListener = /^(127\.[\d.]+|\[?::1\]?|localhost)$/
const loopbackHost = /^(127\.0\.0\.1|([a-z0-9.-]+\.ip[fn]s\.)?localhost|\[::1\])(:\d+)?$/i
/** What web servers add that ask for somebody else. */
const forwarding = ['forwarded', 'x-forwarded-for', 'x-forwarded-host', 'x-real-ip', 'via']

/** True where this machine, at least, may read by CID; elsewhere there are only links. */
export function showsContent({ network, host }: Pick<Listener, 'network' | 'host'>): boolean {
  return network === 'open' || loopbackListener.test(host)
}

/** Undefined: it may. */
export function refusalOf(asker: Asker, { network, host: listener }: Listener, kind: Kind): Refusal | undefined {
  if (network === 'open') return undefined
  const { address, host, headers, hasToken } = asker
  const refused = (why: string): Refusal => ({ status: 403, why: `the gateway of a private network ${why}` })
  if (!showsContent({ network, host: listener }))
    return refused(
      `shows content by CID where it listens on loopback, and not at ${listener}; 'potluck link' shows some`,
    )
  if (!loopbackAddress.test(address)) return refused('answers the machine that it runs on, and no other')
  if (forwarding.some((name) => headers[name] !== undefined)) return refused('passes on links alone to a web server')
  if (!loopbackHost.test(host)) return refused('answers to loopback names only, such as localhost')
  if (isForeignPage(headers, host)) return refused('does not answer web sites')
  if (kind !== 'ipfs' && !hasToken)
    return { status: 401, why: 'names need the token of this peer; it is in api.json in its home' }
  return undefined
}

/** Following a link is no reading by the page that has it. A sandboxed page of ours has no origin, but tells where it is from. */
function isForeignPage(headers: Asker['headers'], host: string): boolean {
  const own = `http://${host}`
  if (headers.origin !== undefined && headers.origin !== own) return true
  const site = headers['sec-fetch-site']
  if (site === undefined || site === 'same-origin' || site === 'none') return false
  const isVisit = headers['sec-fetch-mode'] === 'navigate' && headers['sec-fetch-dest'] === 'document'
  return !isVisit && !String(headers.referer).startsWith(`${own}/`)
}
