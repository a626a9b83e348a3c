// The IPFS Pinning Service API at /pins. Specification: https://ipfs.github.io/pinning-services-api-spec/

import type { ServerResponse } from 'node:http'
import { isRendezvous } from '../../../core/rendezvous.ts'
import { describeError } from '../../../peer/home/errors.ts'
import { requestLimits } from '../../../peer/kubo/limits.ts'
import type { RequestStatus } from '../../../peer/kubo/pin-requests.ts'
import { bodyOf, type ForeignCall, type Protocol, readAll, requireWriter, sendJson } from '../foreign-call.ts'
import { filterIn, pinIn } from './input.ts'

const delegatesMax = 20

const reasons: Record<number, string> = {
  400: 'BAD_REQUEST',
  401: 'UNAUTHORIZED',
  403: 'FORBIDDEN',
  404: 'NOT_FOUND',
  405: 'METHOD_NOT_ALLOWED',
  500: 'INTERNAL_SERVER_ERROR',
}

export const pinningService: Protocol = {
  answer,
  fail(_request, response, error) {
    const { http, code, message } = describeError(error)
    sendFailure(response, http === 422 ? 400 : http, message, code)
  },
}

async function answer(call: ForeignCall): Promise<void> {
  const { request, response } = call
  const id = call.path.slice(1) || undefined
  const methods = id === undefined ? ['GET', 'POST'] : ['GET', 'POST', 'DELETE']
  if (!methods.includes(request.method ?? ''))
    return sendFailure(response.setHeader('allow', methods.join(', ')), 405, `use ${methods.join(' or ')}`)
  if (request.method !== 'GET') requireWriter(call)

  const requests = await call.rpc.requests()
  const { network } = call.deps.needOnline().host
  const addresses = [...new Set(network.addresses())].filter((address) => !isRendezvous(address))
  // Delegates are the addresses to which a client should connect to deliver the content.
  const delegates = addresses.length > 0 ? addresses.slice(0, delegatesMax) : [`/p2p/${network.self}`]
  const toJson = (status: RequestStatus): object => pinStatusJson(status, delegates)

  if (request.method === 'POST') {
    const body = await readAll(bodyOf(request), requestLimits.bodyBytesMax, 'a pin object')
    const added = await requests.add(call, pinIn(body.toString()), id)
    sendJson(response, 202, toJson(added))
  } else if (id === undefined) {
    const { matches, states, limit } = filterIn(call.query)
    const matching = await requests.list(call, matches)
    const found = matching.filter(({ status }) => states.includes(status))
    sendJson(response, 200, { count: found.length, results: found.slice(0, limit).map(toJson) })
  } else if (request.method === 'GET') {
    sendJson(response, 200, toJson(await requests.get(call, id)))
  } else {
    await requests.remove(call, id)
    response.writeHead(202, { 'content-length': 0 }).end()
  }
}

function pinStatusJson(
  { request: { id, createdMs, pin }, status, details }: RequestStatus,
  delegates: string[],
): object {
  const info = details === undefined ? {} : { status_details: details }
  return { requestid: id, status, created: new Date(createdMs).toISOString(), pin, delegates, info }
}

function sendFailure(response: ServerResponse, status: number, details: string, code?: string): void {
  sendJson(response, status, { error: { reason: reasons[status] ?? code, details } })
}
