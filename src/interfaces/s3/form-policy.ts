// The signed policy of a POST form: who signed it, and which fields and sizes it allows.
import { createHmac } from 'node:crypto'
import { sameText } from '../http/listen.ts'
import { timeOf } from './documents.ts'
import { S3Error } from './errors.ts'
import { algorithmV4, type Claim, credentialPattern, Signer, wrongSignature } from './signature-v4.ts'

/** The values of a form's fields, by lowercase name. */
export type FormFields = ReadonlyMap<string, string>

interface FieldCondition {
  name: string
  value: string
  isPrefix: boolean
}

export interface Policy {
  expiresMs: number
  conditions: FieldCondition[]
  bytesMin: number
  bytesMax: number
}

const invalid = (why: string): S3Error => new S3Error('InvalidPolicyDocument', why)
const denied = (why: string): S3Error => new S3Error('AccessDenied', why)

/**
 * The fields that a form may have without a condition in its policy. Checksums are among them, because adding one can
 * only make an upload fail.
 */
const unconditioned = /^(policy|signature|awsaccesskeyid|x-amz-signature|x-amz-checksum-.*|x-ignore-.*)$/

export function policyOf(encoded: string): Policy {
  const { expiration, conditions } = parsePolicyJson(encoded) ?? {}
  const expiresMs = typeof expiration === 'string' ? timeOf(expiration) : undefined
  if (expiresMs === undefined || !Array.isArray(conditions))
    throw invalid('a policy needs an expiration in ISO 8601 and a list of conditions')

  const policy: Policy = { expiresMs, conditions: [], bytesMin: 0, bytesMax: Infinity }
  for (const [operator, first, second] of conditions.flatMap(triplesOf)) {
    const kind = typeof operator === 'string' ? operator.toLowerCase() : ''
    if (kind === 'content-length-range') {
      policy.bytesMin = Math.max(policy.bytesMin, sizeOf(first))
      policy.bytesMax = Math.min(policy.bytesMax, sizeOf(second))
    } else {
      policy.conditions.push(fieldCondition(kind, first, second))
    }
  }

  return policy
}

function fieldCondition(kind: string, field: unknown, value: unknown): FieldCondition {
  const isComparison = kind === 'eq' || kind === 'starts-with'
  const isField = typeof field === 'string' && field.startsWith('$')
  if (!isComparison || !isField || typeof value !== 'string')
    throw invalid('a policy condition must compare a $field with a string by eq or starts-with')

  return { name: field.slice(1).toLowerCase(), value, isPrefix: kind !== 'eq' }
}

function parsePolicyJson(encoded: string): { expiration?: unknown; conditions?: unknown } | null {
  try {
    const bytes = Buffer.from(atob(encoded), 'latin1')
    // Unescape `\$` first: policies may contain it, but it is not valid JSON.
    return JSON.parse(bytes.toString().replace(/\\./g, (pair) => (pair === '\\$' ? '$' : pair)))
  } catch {
    throw invalid('the policy must be JSON in base64')
  }
}

/** Brings a condition into the form `[operator, operand, operand]`. An object gives one `eq` for each of its fields. */
function triplesOf(condition: unknown): unknown[][] {
  if (Array.isArray(condition) && condition.length === 3) return [condition]

  const pairs = typeof condition === 'object' && !Array.isArray(condition) ? Object.entries(condition ?? {}) : []
  if (pairs.length === 0) throw invalid('a policy condition must be an object with a field, or a list of three values')
  return pairs.map(([name, value]) => ['eq', `$${name}`, value])
}

function sizeOf(value: unknown): number {
  if (typeof value === 'object' || !/^\d{1,20}$/.test(String(value)))
    throw invalid('content-length-range needs two whole numbers')
  return Number(value)
}

/** Every condition must hold, and every field except the `unconditioned` ones must have a condition. */
export function requireAllowed({ conditions }: Policy, fields: FormFields): void {
  for (const condition of conditions) {
    const given = fields.get(condition.name) ?? ''
    if (!meets(given, condition)) throw denied(`the field '${condition.name}' does not meet the policy`)
  }

  const named = new Set(conditions.map(({ name }) => name))
  for (const name of fields.keys()) {
    if (!named.has(name) && !unconditioned.test(name))
      throw denied(`the policy has no condition on the field '${name}'`)
  }
}

function meets(given: string, { name, value, isPrefix }: FieldCondition): boolean {
  if (!isPrefix) return given === value
  if (name !== 'content-type') return given.startsWith(value)

  // Check the prefix of every content type in a comma-separated list, because browsers use the last one.
  return given.split(',').every((type) => type.trim().startsWith(value))
}

export function requiredField(fields: FormFields, name: string): string {
  const value = fields.get(name)
  if (!value) throw new S3Error('InvalidArgument', `the form needs the field '${name}' before its file`)
  return value
}

interface FormCredential {
  keyId: string
  signature: string
  /** Set only for signature version 4. */
  scope?: string | undefined
  region?: string | undefined
}

/** In signature version 2, the form has the key ID itself. */
function credentialV2(fields: FormFields): FormCredential {
  const signature = requiredField(fields, 'signature')
  return { signature, keyId: requiredField(fields, 'awsaccesskeyid') }
}

/** In version 4, the form has `KEY_ID/DAY/REGION/s3/aws4_request`. The scope is all that follows the key ID. */
function credentialV4(fields: FormFields): FormCredential {
  const signature = requiredField(fields, 'x-amz-signature')
  const credential = requiredField(fields, 'x-amz-credential')

  const [, keyId = credential, scope, _day, region] = credentialPattern.exec(credential) ?? []
  if (!scope || fields.get('x-amz-algorithm') !== algorithmV4)
    throw new S3Error('InvalidArgument', `the form needs the algorithm ${algorithmV4} and a credential for s3`)

  return { signature, keyId, scope, region }
}

/** Which access key the form claims to be signed with, and the checks of that claim. */
export function formClaim(fields: FormFields, { expiresMs }: Policy): Claim {
  const isV4 = fields.has('x-amz-algorithm')
  const { keyId, signature, scope, region } = isV4 ? credentialV4(fields) : credentialV2(fields)

  const policy = requiredField(fields, 'policy')
  return {
    keyId,
    region,
    checkTime(nowMs) {
      if (nowMs > expiresMs) throw denied('the policy has expired')
    },
    verify(secret) {
      const expected = scope
        ? new Signer(secret, '', scope).signText(policy)
        : createHmac('sha1', secret).update(policy).digest('base64')
      if (!sameText(expected, signature)) throw wrongSignature()
      return undefined
    },
  }
}
