// Form controls with a label and a hint, sized for touch. The whole row of a checkbox or radio button is clickable.
import { html } from 'htm/preact'
import { useId } from 'preact/hooks'

/** @typedef {{ target: HTMLInputElement }} InputChange */

/**
 * A labelled text field. Other properties are passed to the input element.
 * @param {{ label: string, hint?: string, value: string, onChange: (value: string) => void, isLong?: boolean }} props
 */
export function Field({ label, hint, value, onChange, isLong, ...rest }) {
  const id = useId()
  const input = {
    id,
    value,
    spellcheck: false,
    autocapitalize: 'off',
    autocomplete: 'off',
    ...rest,
    'aria-describedby': hint && `${id}-hint`,
    onInput: (/** @type {InputChange} */ { target }) => onChange(target.value),
  }
  return html`
    <div class="field">
      <label for=${id}>${label}</label>
      ${isLong ? html`<textarea rows="3" ...${input}></textarea>` : html`<input type="text" ...${input} />`}
      ${hint && html`<small class="quiet" id=${`${id}-hint`}>${hint}</small>`}
    </div>
  `
}

/**
 * A checkbox, or a radio button if `group` is set. Other properties are passed to the input element.
 * @param {{ label: string, hint?: string, checked: boolean, onChange: (checked: boolean) => void, group?: string }} props
 */
export function Option({ label, hint, checked, onChange, group, ...rest }) {
  const change = (/** @type {InputChange} */ { target }) => onChange(target.checked)
  return html`
    <label class="option">
      <input type=${group ? 'radio' : 'checkbox'} name=${group} checked=${checked} onChange=${change} ...${rest} />
      <span class="name">${label}${hint && html`<small>${hint}</small>`}</span>
    </label>
  `
}

/** @param {{ legend: string, options: { value: string, label: string, hint?: string, disabled?: boolean }[], value: string, onChange: (value: string) => void }} props */
export function Choice({ legend, options, value, onChange }) {
  const group = useId()
  return html`
    <fieldset class="options">
      <legend>${legend}</legend>
      ${options.map(
        (option) => html`
          <${Option}
            key=${option.value}
            group=${group}
            label=${option.label}
            hint=${option.hint}
            disabled=${option.disabled}
            checked=${option.value === value}
            onChange=${() => onChange(option.value)}
          />`,
      )}
    </fieldset>
  `
}

/**
 * A form that never navigates. The Enter key activates its first button that has no `type`.
 * @param {{ children: unknown }} props
 */
export const Form = ({ children }) =>
  html`<form class="form" onSubmit=${(/** @type {Event} */ event) => event.preventDefault()}>${children}</form>`
