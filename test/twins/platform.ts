// Runs the code paths of another operating system on this one, until the test ends. System calls behave as they do here.
import { platform, platformOf } from '../../src/base/platform.ts'

export function actAs(t, name) {
  Object.assign(platform, platformOf(name))
  t.after(() => void Object.assign(platform, platformOf(process.platform)))
}

export const systemError = (code) => Object.assign(new Error(code), { code })
