// The questions about a stock file whose reading is doubtful. The console imports nothing until all are answered.
import {el} from './ui.js';

// ALTERNATIVE follows a question whose only option is a confirmation.
const ALTERNATIVE = 'If that is wrong, choose another column under File settings, or correct the file.';

// isQuestion reports whether the user must answer a part of the reading. A part whose only option confirms a column is
// about text above the column's heading. A mapping does not answer it, because it may be saved from another file.
export function isQuestion(part) {
  return part.doubtful || (part.parameter === 'columns' && part.options?.length === 1);
}

// importQuestions returns the section with the questions. onAnswer receives the parameter, the value of the chosen
// option, and the value of the earlier answer that it replaces, if any.
export function importQuestions(onAnswer) {
  // The page keeps an answered question, so that the user can change the answer.
  let answered = [];
  let unanswered = [];
  const element = el('div.questions', {hidden: true});

  function answer(question, value) {
    const previous = question.answer;
    question.answer = value;
    if (!answered.includes(question)) answered.push(question);
    onAnswer(question.parameter, value, previous);
  }

  function fieldset(question, index) {
    const choices = question.options.map(({value, result}) => {
      const checked = value === question.answer;
      const radio = el('input', {type: 'radio', name: `question${index}`, value, checked});
      radio.addEventListener('change', () => answer(question, value));
      return el('label', {}, radio, el('span', {}, result));
    });
    if (choices.length === 1) choices.push(el('p', {}, ALTERNATIVE));
    const name = question.answer ? 'fieldset.notice' : 'fieldset.notice.warning';
    return el(name, {}, el('legend', {}, question.reason), ...choices);
  }

  function render() {
    const focusedValue = element.contains(document.activeElement) ? document.activeElement.value : null;
    element.replaceChildren(...[...answered, ...unanswered].map(fieldset));
    element.hidden = element.children.length === 0;
    [...element.querySelectorAll('input')].find((radio) => radio.value === focusedValue)?.focus();
  }

  return {
    element,
    hasUnanswered: () => unanswered.length > 0,

    // show adds the questions of a preview to those that are already answered.
    show(parts) {
      const isAnswered = (part) => !part.doubtful && answered.some((question) => question.reason === part.reason);
      unanswered = parts.filter((part) => isQuestion(part) && !isAnswered(part)).map((part) => ({...part}));
      render();
    },

    // forget removes the answers that set the given parameter.
    forget(parameter) {
      answered = answered.filter((question) => question.parameter !== parameter);
      render();
    },

    reset() {
      answered = [];
      unanswered = [];
      render();
    },
  };
}
