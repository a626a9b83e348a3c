// `GET /ready`, the probe for load balancers. It needs no credentials.
import type { FastifyInstance } from 'fastify'
import type { Ready } from '../../peer/node/ready.ts'

export function serveReady(app: FastifyInstance, ask: () => Ready): void {
  app.get('/ready', async (_request, reply) => {
    const answer = ask()

    return await reply
      .status(answer.ready ? 200 : 503)
      .header('cache-control', 'no-store')
      .send(answer)
  })
}
