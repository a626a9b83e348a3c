// What a peer tells whoever watches it, as server-sent events: browsers read them, begin again by themselves when the connection
// ends, and say then what came last. A slow reader misses what was replaced meanwhile, and costs no memory.
import type { FastifyInstance, FastifyRequest } from 'fastify'
import type { Peer } from '../../api/operations.ts'
import { limits } from '../../core/limits.ts'
import { NodeError } from '../../peer/home/errors.ts'
import { drained } from './replies.ts'

export const eventsPath = '/api/v1/events'

export function serveEvents(app: FastifyInstance, peerFor: (request: FastifyRequest) => Peer): void {
  let streams = 0
  app.get(eventsPath, async (request, reply) => {
    if (streams >= limits.eventStreamsMax)
      throw new NodeError('API_FAILED', `${streams} pages are open already: close some`, { retryable: true })
    const last = request.headers['last-event-id'] ?? (request.query as Record<string, unknown>).since
    const peer = peerFor(request)
    const gone = new AbortController()
    const { raw } = reply.hijack()
    raw.on('close', () => gone.abort(new NodeError('CLIENT_GONE', 'the page was closed')))
    streams++
    try {
      raw.writeHead(200, { 'content-type': 'text/event-stream', 'cache-control': 'no-store' }).flushHeaders()
      for await (const { id, topic, value } of peer.events({ since: String(last ?? ''), signal: gone.signal })) {
        const isTaken = raw.write(`id: ${id}\nevent: ${topic}\ndata: ${JSON.stringify(value)}\n\n`)
        if (!isTaken) await drained(raw, gone.signal)
      }
    } catch {
      // The page asks again, and hears then what is wrong.
    } finally {
      streams--
      raw.end()
    }
  })
}
