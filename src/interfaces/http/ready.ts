// `GET /ready`, the probe for load balancers. It needs no credentials.
import type { FastifyInstance } from 'fastify'

export function serveReady(app: FastifyInstance, ask: () => { ready: boolean }): void {
  app.get('/ready', async (_request, reply) => {
    const answer = ask()

    return await reply
      .status(answer.ready ? 200 : 503)
      .header('cache-control', 'no-store')
      .send(answer)
  })
}
