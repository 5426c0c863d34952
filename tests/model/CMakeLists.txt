# The Promela models, searched completely, and each again with one rule off: an entry per model, so that two run at once.
# Without spin (tools/setup installs it) they fail: a check that is silently left out is none.
foreach(model leases seals drift)
  add_test(NAME model.${model} COMMAND ${PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/check_model.py ${model})
  set_tests_properties(model.${model} PROPERTIES LABELS model TIMEOUT 600 COST 1000 ENVIRONMENT PYTHONDONTWRITEBYTECODE=1)
endforeach()
