// The flags that messages suggest. A program is told the option instead (src/base/suggestions.ts).
import { type Advised, suggest } from '../base/suggestions.ts'

/** The flag of an option. Pass `flag` if it is not the option's name with dashes. */
export function option(name: string, flag = `--${name.replace(/[A-Z]/g, '-$&').toLowerCase()}`): Advised {
  return suggest({ text: flag, option: name })
}
