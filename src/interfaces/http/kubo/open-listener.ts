// The listener of the setting `api.kubo`: Kubo's RPC without a login, for local programs that cannot send one. Every
// caller has the rights of an ordinary access key.
import type { IncomingHttpHeaders } from 'node:http'
import * as commands from '../../../advice/commands.ts'
import { systemClock } from '../../../base/clock.ts'
import type { Log } from '../../../base/log.ts'
import { advise, type Sentence } from '../../../base/suggestions.ts'
import type { Caller } from '../../../peer/kubo/deps.ts'
import type { LocalPeer } from '../../../peer/operations/local-peer.ts'
import type { Drain } from '../drain.ts'
import { type Exposed, type Handler, openExposed } from '../exposed.ts'
import { ForeignProtocols, foreignRootOf } from '../foreign.ts'
import { sendJson } from '../foreign-call.ts'
import { isForwarded, isLoopbackHost } from '../hosts.ts'
import { httpLimits } from '../limits.ts'

/** No access key has this ID. */
const anybody: Caller = { keyId: 'anybody', isReadOnly: false, isAnybody: true }

/** The programs that need this listener speak only plain HTTP. */
const withoutTls = { 'tls.cert': '', 'tls.key': '', insecure: false }

/** Throws API_FAILED. */
export async function openKuboApi(
  peer: LocalPeer,
  { address, log, drain }: { address: string; log: Log; drain?: Drain },
): Promise<Exposed> {
  const foreign = new ForeignProtocols(peer.rpc, async () => anybody, { sendsContinue: true })

  const handler: Handler = (request, response) => {
    const { url = '', headers } = request
    if (foreignRootOf(url) === '/api/v0') void foreign.serve(request, response, url, refusalOf(headers))
    else sendJson(response, 404, { Message: "this port serves only Kubo's RPC, at /api/v0", Code: 1, Type: 'error' })
  }

  const naming = { what: "Kubo's RPC", flag: commands.config('api.kubo') }
  const options = { address, ...naming, settings: withoutTls, headerBytesMax: httpLimits.localHeaderBytesMax }
  return await openExposed(handler, { ...options, drain, clock: systemClock, log })
}

/** Without a login, only these headers keep out a web page, also one whose name resolves to this machine. Pure. */
function refusalOf(headers: IncomingHttpHeaders): Sentence | undefined {
  if (!isLoopbackHost(headers.host)) return 'this port answers to loopback names only, such as 127.0.0.1'
  if (isForwarded(headers))
    return advise`this port is not served through a reverse proxy; use '${commands.config('api.remote')}'`

  const isFromBrowser = ['origin', 'referer', 'sec-fetch-site'].some((name) => headers[name] !== undefined)
  return isFromBrowser ? 'this port does not answer web pages' : undefined
}
