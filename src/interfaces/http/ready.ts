// `GET /ready`, the probe for load balancers. It needs no credentials.

import type { FastifyInstance } from 'fastify'
import type { Drain } from './drain.ts'

export function serveReady(app: FastifyInstance, ask: () => { ready: boolean }, drain: Drain | undefined): void {
  app.get('/ready', async (_request, reply) => {
    drain?.noteProbe()
    const answer = drain?.hasBegun ? { ready: false, reason: 'stopping' } : ask()

    return await reply
      .status(answer.ready ? 200 : 503)
      .header('cache-control', 'no-store')
      .send(answer)
  })
}
