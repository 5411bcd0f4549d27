/** The parameters with which a step ran this action, if it did. */
export const acted = ({ effects }, action) =>
  effects.find((effect) => effect.kind === 'act' && effect.action === action)?.params;
