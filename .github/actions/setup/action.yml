name: Set up
description: Installs the servers and tools that the tests need.
runs:
  using: composite
  steps:
    - name: Own the checkout, so that git trusts it
      run: chown -R "$(id -u):$(id -g)" .
      shell: bash
    - uses: mamba-org/setup-micromamba@v2 # .ci/setup gets MySQL and kube-apiserver with it.
      with:
        init-shell: none
    - run: bash .ci/setup
      shell: bash
