// After an upgrade the old peer keeps running and rejects requests that only the new commands make. Its OpenAPI
// document distinguishes that case from a request that is simply wrong.
import type { Operation } from '../../api/operation.ts'
import type { Schema } from '../../api/schema.ts'
import { faultOf } from './check.ts'

interface DescribedRoute {
  parameters?: { name: string; schema: Schema }[]
  requestBody: { content: Record<string, { schema: { properties?: Record<string, Schema> } }> }
}

/** The parts of an OpenAPI document that every release provides. */
export interface ApiDescription {
  info: { version: string }
  paths: Record<string, { post?: DescribedRoute }>
}

/** True if the request uses a route, argument or value that this release accepts and the described peer does not. */
export function needsNewerPeer(
  { paths }: ApiDescription,
  operation: Operation,
  { args = {}, body }: { args?: Record<string, unknown>; body?: unknown },
): boolean {
  const route = paths[`/api/v1/${operation.path}`]?.post
  const contentType = body ? 'application/octet-stream' : 'application/json'
  const content = route?.requestBody.content[contentType]
  if (!route || !content) return true

  const ours = { ...operation.positional.fields, ...(operation.options as Record<string, Schema>) }
  const query = Object.fromEntries((route.parameters ?? []).map(({ name, schema }) => [name, schema]))
  const theirs = body ? query : (content.schema.properties ?? {})

  return Object.entries(args).some(([name, value]) => accepts(ours[name], value) && !accepts(theirs[name], value))
}

function accepts(schema: Schema | undefined, value: unknown): boolean {
  return value !== undefined && schema !== undefined && faultOf(schema, value) === undefined
}
