// Streams a peer's events as server-sent events. Browsers reconnect automatically and resume with Last-Event-ID. A slow
// client skips superseded events, so nothing is buffered for it.
import type { FastifyInstance, FastifyRequest } from 'fastify'
import type { Peer } from '../../api/operations.ts'
import { NodeError } from '../../peer/home/errors.ts'
import { markEndless } from './drain.ts'
import { httpLimits } from './limits.ts'
import { drained } from './replies.ts'

export const eventsPath = '/api/v1/events'

export function serveEvents(app: FastifyInstance, peerFor: (request: FastifyRequest) => Peer): void {
  let openStreamCount = 0

  app.get(eventsPath, async (request, reply) => {
    if (openStreamCount >= httpLimits.eventStreamsMax)
      throw new NodeError(
        'API_FAILED',
        `${openStreamCount} pages or other event streams are open already, which is the limit; close some`,
        { retryable: true },
      )

    const lastId = request.headers['last-event-id'] ?? (request.query as Record<string, unknown>).since
    const peer = peerFor(request)
    const gone = new AbortController()
    const { raw } = reply.hijack()
    markEndless(raw)
    raw.on('close', () => gone.abort(new NodeError('CLIENT_GONE', 'the page was closed')))

    openStreamCount++
    try {
      raw.writeHead(200, { 'content-type': 'text/event-stream', 'cache-control': 'no-store' }).flushHeaders()

      for await (const { id, topic, value } of peer.events({ since: String(lastId ?? ''), signal: gone.signal })) {
        const hasRoom = raw.write(`id: ${id}\nevent: ${topic}\ndata: ${JSON.stringify(value)}\n\n`)
        if (!hasRoom) await drained(raw, gone.signal)
      }
    } catch {
      // The page reconnects, and learns of the error then.
    } finally {
      openStreamCount--
      raw.end()
    }
  })
}
