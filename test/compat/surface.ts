// Reads the public surface of a source tree, the present one or a release's: commands, flags, routes, settings, error codes,
// metrics, library types and JSON documents.
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { existsSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { Command } from 'commander'
import type { FastifyInstance } from 'fastify'
import { Facts } from './facts.ts'
import { addTypedSurface } from './typed-surface.ts'

export const recordOf = (commit: string) => new URL(`surface-${commit}.txt`, import.meta.url)

const load = (root: string, path: string) => import(pathToFileURL(join(root, path)).href)

/** The later paths are those of earlier releases. */
const directoryOf = (root: string, ...paths: string[]) => paths.find((path) => existsSync(join(root, path)))
const httpOf = (root: string) => directoryOf(root, 'src/interfaces/http', 'src/http')

export async function readSurface(root: string): Promise<Facts> {
  const facts = new Facts()
  const matches = async (path: string, pattern: RegExp) =>
    (await readFile(join(root, path), 'utf8').catch(() => '')).matchAll(pattern)
  addCommand(facts, (await load(root, 'src/cli/main.ts')).program(), 'potluck')
  await addRoutes(facts, root)
  const home = directoryOf(root, 'src/peer/home', 'src/home', 'src/node')
  facts.add('config', 'keys', ...Object.keys((await load(root, `${home}/config.ts`)).configKeys))
  for (const [, code, exit, status] of await matches(`${home}/errors.ts`, /(\w+): \[(\w+), (\d+)\]/g))
    facts.add('errors', `${exit}/${status}`, code)
  for (const [name] of await matches(`${httpOf(root)}/metrics.ts`, /\b(potluck|process)_\w+/g))
    facts.add('metrics', 'names', name)
  addTypedSurface(facts, root)
  return facts
}

function addCommand(facts: Facts, command: Command, subject: string): void {
  facts.add(subject, 'command', 'exists')
  for (const [at, { required, variadic }] of command.registeredArguments.entries())
    facts.add(subject, `${at + 1}`, 'value', ...words({ required, variadic }))
  for (const option of command.options) {
    const { required, optional, variadic, mandatory, parseArg } = option
    const traits = words({
      value: required || optional,
      bare: !required,
      variadic,
      required: mandatory,
      repeats: variadic || parseArg,
    })
    for (const flag of [option.short, option.long]) if (flag) facts.add(subject, flag, ...traits)
  }
  // These two take a name in place of a subcommand, and their description lists the names.
  if (/^potluck (bench|sim)$/.test(subject))
    for (const [, name] of command.description().matchAll(/'(\w+)'/g)) facts.add(subject, 'names', name)
  for (const child of command.commands)
    for (const name of [child.name(), ...child.aliases()]) addCommand(facts, child, `${subject} ${name}`)
}

const words = (traits: Record<string, unknown>) => Object.keys(traits).filter((word) => traits[word])

interface Schema {
  type?: string
  enum?: string[]
  anyOf?: Schema[]
  items?: Schema
  properties?: Record<string, Schema>
  required?: string[]
}

type Body = { content: Record<string, { schema: Schema }> }
type Route = { parameters?: { name: string; schema: Schema }[]; requestBody: Body; responses: { 200: Body } }

async function addRoutes(facts: Facts, root: string): Promise<void> {
  const { openApiServer } = await load(root, `${httpOf(root)}/server.ts`)
  const onServer = (message: unknown) =>
    (message as { fastify: FastifyInstance }).fastify.addHook('onRoute', ({ method, url }) => {
      // Operations are read from the OpenAPI document below; the files of the page are not public.
      if (!/^POST \/api\/v1\/| \/page\//.test(`${method} ${url}`)) facts.add('routes', url, ...[method].flat())
    })
  subscribe('fastify.initialization', onServer)
  const page = { links: {}, sessions: { admits: () => false } }
  await using server = await openApiServer(
    {},
    { host: '127.0.0.1', port: 0, token: 't', version: '0', index: {}, page },
  )
  unsubscribe('fastify.initialization', onServer)
  const response = await fetch(`${server.address}/api/v1/openapi.json`, { headers: { authorization: 'Bearer t' } })
  for (const [path, { post }] of Object.entries<{ post?: Route }>((await response.json()).paths)) {
    if (!post) continue
    const subject = `POST ${path}`
    const [takes, gives] = [post.requestBody.content, post.responses[200].content]
    facts.add(subject, 'takes', ...Object.keys(takes).map((type) => type.split('/')[1]))
    facts.add(subject, 'gives', ...Object.keys(gives).map((type) => type.split('/')[1]))
    for (const { name, schema } of post.parameters ?? []) addSchema(facts, subject, `?${name}`, schema)
    const body = takes['application/json']?.schema
    // A route that also takes bytes had no JSON form in every release, so the two forms are separate subjects.
    addSchema(facts, `${subject} body`, '', body)
    for (const name of body?.required ?? []) facts.add(`${subject} body`, `.${name}`, 'required')
    addSchema(facts, `${subject} result`, '', gives['application/json']?.schema)
  }
}

function addSchema(facts: Facts, subject: string, field: string, schema?: Schema): void {
  if (!schema) return
  if (schema.type) facts.add(subject, field, schema.type, ...(schema.enum ?? []))
  for (const option of schema.anyOf ?? []) addSchema(facts, subject, field, option)
  addSchema(facts, subject, `${field}[]`, schema.items)
  for (const [name, inner] of Object.entries(schema.properties ?? {}))
    addSchema(facts, subject, `${field}.${name}`, inner)
}
