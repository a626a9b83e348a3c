// Parses a role that a user typed. The CLI and the library share this parser, so that both accept the same spellings
// and give the same error. It does not check who may assign the role.
import { type Role, roles } from '../../core/rights.ts'
import { NodeError } from './errors.ts'

/** Ignores case. Throws REQUEST_INVALID. */
export function parseRole(given: unknown): Role {
  const role = roles.find((name) => name === String(given).toLowerCase())
  if (role) return role
  throw new NodeError('REQUEST_INVALID', `'${String(given).slice(0, 40)}' is not a role; use admin, member or storage`)
}
